"""The site shows the pages as GitHub does, documents the whole public API, and works offline."""

import importlib
import re
import shutil
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

import pytest
from markdown_it import MarkdownIt

from tests.audit.browser import PATIENCE_S, browser
from tests.documents import BESIDE_CODE
from tests.layout import ROOT
from tests.typed_raft.public_modules import PUBLIC

MKDOCS = ROOT / ".docs/bin/mkdocs"
pytestmark = [pytest.mark.processes, pytest.mark.skipif(not MKDOCS.exists(), reason="needs `make docs` to have run")]

FAULTY_PAGE = """\
# Left out of the navigation

[A page](missing.md), [a file](../deploy/missing.yml), [an anchor](raft.md#missing) and
[one in the root](../SECURITY.md#missing). `[Code](code.md)` is no link.
"""


class Build(NamedTuple):
    site: Path
    returncode: int
    log: str


@pytest.fixture(scope="module")
def build(tmp_path_factory) -> Build:
    """One build of the manual with a faulty page added. MkDocs writes the whole site before it fails."""
    root = tmp_path_factory.mktemp("checkout")
    for path in ROOT.iterdir():
        if path.name not in {"docs", "mkdocs.yml", "site"}:
            (root / path.name).symlink_to(path)
    shutil.copy(ROOT / "mkdocs.yml", root)
    shutil.copytree(ROOT / "docs", root / "docs")
    (root / "docs/faulty.md").write_text(FAULTY_PAGE, "utf-8")
    done = subprocess.run([MKDOCS, "build"], cwd=root, capture_output=True, text=True, check=False)
    return Build(root / "site", done.returncode, done.stderr)


def test_build_fails_for_a_page_left_out_and_for_broken_links_and_anchors(build):
    assert build.returncode == 1, build.log
    warnings = "".join(re.findall(r"^WARNING.*\n(?: .*\n)*", build.log, re.MULTILINE))
    for fault in ("  - faulty.md", "missing.md", "deploy/missing.yml", "raft.md#missing", "security.md#missing"):
        assert fault in warnings
    assert "code.md" not in warnings


@pytest.mark.parametrize(
    "page",
    sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/*.md"), *(ROOT / path for path in BESIDE_CODE)]),
    ids=lambda page: page.relative_to(ROOT).as_posix(),
)
def test_page_has_the_same_lists_tables_and_code_blocks_as_on_github(build, page):
    def blocks(html):
        return re.findall(r"</?(?:h\d|ol|ul|li|pre|table|tr|td|blockquote)\b", html)

    name = (BESIDE_CODE | {"README.md": "index"}).get(page.relative_to(ROOT).as_posix(), page.stem.lower())
    article = (build.site / f"{name}.html").read_text("utf-8").partition("<article")[2].partition("</article>")[0]
    assert blocks(article) == blocks(MarkdownIt("commonmark").enable("table").render(page.read_text("utf-8")))


@pytest.mark.parametrize("module", ["typed_raft", *(f"typed_raft.{name}" for name in PUBLIC)])
def test_api_reference_has_exactly_the_public_names(build, module):
    html = (build.site / f"api/{module}.html").read_text("utf-8")
    assert sorted(re.findall(rf'<h2 id="{module}\.(\w+)"', html)) == sorted(importlib.import_module(module).__all__)


def test_link_to_a_source_file_leads_to_a_page_with_its_text(build):
    assert 'href="files/deploy/node.toml.html"' in (build.site / "deploy.html").read_text("utf-8")
    first_line = (ROOT / "deploy/haproxy.cfg").read_text("utf-8").splitlines()[0]
    assert first_line.split(":")[0] in (build.site / "files/deploy/haproxy.cfg.html").read_text("utf-8")


def test_no_page_loads_a_script_or_style_from_another_host(build):
    remote = re.compile(r'<(?:script|link|img)\b[^>]*\b(?:src|href)="(?:https?:)?//')
    assert [page.name for page in build.site.rglob("*.html") if remote.search(page.read_text("utf-8"))] == []


@pytest.mark.skipif(not (ROOT / "tools/site/node_modules").exists(), reason="needs npm when `make docs` runs")
def test_diagrams_and_search_work_from_the_file_system_without_a_network(build, tmp_path):
    diagrams = (ROOT / "docs/architecture.md").read_text("utf-8").count("```mermaid")
    is_ready = f"""new Promise((done) => setTimeout(() => done(
        document.querySelectorAll("div.mermaid").length === {diagrams}
        && document.querySelector(".md-search-result__link[href*='clients.html']") !== null), 50))"""
    with browser(tmp_path) as page:
        page.call("Network.setBlockedURLs", urls=["http://*", "https://*"])
        page.call("Page.navigate", url=f"{(build.site / 'architecture.html').as_uri()}?q=fencing")
        deadline = time.monotonic() + 4 * PATIENCE_S
        while not page.evaluate(is_ready):
            assert not page.errors
            assert time.monotonic() < deadline, "the diagrams or the search results did not appear"
        assert [url for url in page.requested if url.startswith("http")] == []
