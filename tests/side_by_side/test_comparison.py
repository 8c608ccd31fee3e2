"""A sample of the comparison with the previous release, and proof that it notices differences."""

import shutil
import subprocess
import sys

import pytest

from tests.installed.environment import ROOT
from tests.installed.releases import PREVIOUS, extract_source
from tests.side_by_side.listed import LISTED
from tests.sizes import sized

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def previous(tmp_path_factory):
    if not extract_source(PREVIOUS, folder := tmp_path_factory.mktemp("previous")):
        pytest.skip(f"needs git, and the commit {PREVIOUS[:7]}")
    return folder


def compare(*words):
    command = [sys.executable, "-m", "tests.side_by_side", *words]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)


@pytest.mark.sweep
def test_objects_differ_from_the_previous_release_only_as_listed(previous):
    parts = "values", "families", "members", "hierarchies"
    done = compare(*parts, f"--old={previous}", f"--seeds={sized(200, sample=10)}")
    assert done.returncode == 0, done.stdout + done.stderr


def test_other_digests_and_stamps_are_noticed(previous, tmp_path):
    changed = shutil.copytree(previous, tmp_path / "changed", ignore=shutil.ignore_patterns("tests", "docs"))
    for name, right, wrong in (
        ("schema.py", "crc32(described)", "crc32(described, 1)"),
        ("schema_record.py", """b'[ "v'""", """b'[ "w'"""),
    ):
        file = changed / "typed_raft/objects/versions" / name
        file.write_text(file.read_text("utf-8").replace(right, wrong), "utf-8")
    done = compare("families", f"--old={previous}", f"--new={changed}", "--seeds=3")
    assert done.returncode == 1
    for aspect in "other digests", "other schema record", "other stored values":
        assert f"FAILED: {aspect}" in done.stdout, done.stdout + done.stderr


def test_each_listed_difference_quotes_the_changelog_of_this_release():
    newest = " ".join((ROOT / "CHANGELOG.md").read_text("utf-8").split("\n## ")[1].split())
    assert [line for line in LISTED if line not in newest] == []
