"""The page's HTML is complete, safe for any input, and deterministic."""

import json
import re
from html import unescape
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from audit.__main__ import main
from audit.page import page, write_page
from audit.page.command import SUMMARY_WIDTH, page_of
from audit.page.html import ASSETS, SCRIPTS
from audit.reading.directory import read
from tests.audit.page.runs import Recorder, run_of
from tests.audit.page_blocks import block
from tests.audit.small_run import small_run

HOSTILE = "</script><script>alert(1)</script>'\"&\u2028\u2029\x00${title}<!--]]>"


def test_html_report_contains_every_audit_trail_record_whole_and_in_order() -> None:
    run = run_of()
    lines = block(page(run, title="", summary=""), "records").split("\n")
    assert len(lines) == len(run)
    for line, located in zip(lines, run, strict=True):
        record = json.loads(line)
        assert record["at"] == located.record.at
        assert record["node"] == located.record.node


def test_same_run_gives_the_same_html_report() -> None:
    assert page(run_of(seed=3), title="t", summary="s") == page(run_of(seed=3), title="t", summary="s")


def test_html_report_escapes_title_and_summary() -> None:
    text = page([], title=HOSTILE, summary=HOSTILE)
    assert text.count("<script") == page([], title="", summary="").count("<script")
    title = re.search("<title>(.*)</title>", text)
    assert title is not None
    assert unescape(title[1]) == HOSTILE


@given(st.text())
def test_html_report_escapes_the_text_of_records(hostile: str) -> None:
    recorder = Recorder()
    recorder.opened("0001")
    recorder.event("0001", "datagram.rejected", head=hostile + HOSTILE)
    text = page(recorder.records, title="", summary="")
    assert text.count("</script>") == page([], title="", summary="").count("</script>")
    assert json.loads(block(text, "records").split("\n")[1])["fields"]["head"] == hostile + HOSTILE


def test_html_report_references_no_external_resource() -> None:
    text = page(run_of(), title="", summary="")
    without_data = re.sub(r'(id="data-\w+">)[^<]*', r"\1", text)
    assert re.findall(r"(?:https?:)?//[a-z]+\.", without_data) == []
    assert re.findall(r"\b(?:fetch|XMLHttpRequest|WebSocket|import)\b *\(", without_data) == []
    assert "default-src 'none'" in text


def test_html_report_of_a_damaged_audit_trail_is_written_and_gives_exit_code_1(tmp_path: Path) -> None:
    small_run(tmp_path)
    out = tmp_path / "run.html"
    assert main(["page", str(tmp_path), "-o", str(out)]) == 0
    path = tmp_path / "0001.jsonl"
    path.write_bytes(path.read_bytes().replace(b'"candidate"', b'"undecided"', 1))
    out.unlink()
    assert main(["page", str(tmp_path), "-o", str(out)]) == 1
    assert out.stat().st_size > 0


def test_unwritable_html_report_path_is_a_one_line_error(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    small_run(tmp_path)
    assert main(["page", str(tmp_path), "-o", str(tmp_path)]) == 2
    assert capsys.readouterr().err == f"Cannot write the page to {tmp_path}: is a directory.\n"


def test_html_report_summary_fits_the_width_of_its_panel(tmp_path: Path) -> None:
    small_run(tmp_path)
    page_of(read(tmp_path), tmp_path / "run.html", title="run")
    found = re.search(r"<pre>(.*?)\nApplied entries", (tmp_path / "run.html").read_text(encoding="utf-8"), re.DOTALL)
    assert found is not None
    assert max(map(len, unescape(found[1]).splitlines())) <= SUMMARY_WIDTH


def test_html_report_embeds_every_script_of_its_assets() -> None:
    assert sorted(SCRIPTS) == sorted(path.name for path in ASSETS.glob("*.js"))


def test_html_report_replaces_unencodable_title_characters(tmp_path: Path) -> None:
    out = tmp_path / "run.html"
    write_page(out, [], title="run \udcff", summary="")
    assert "run ?" in out.read_text(encoding="utf-8")


@pytest.mark.sweep
def test_html_report_of_a_hundred_thousand_records_stays_under_8_mb() -> None:
    assert len(page(run_of(records=100_000), title="", summary="")) < 8_000_000
