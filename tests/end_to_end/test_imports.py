"""What a node's process imports: it starts a third sooner without what it does not need."""

import subprocess
import sys

import pytest

from tests.layout import ROOT

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("command", [["node.py"], ["-m", "typed_raft", "start"], ["-m", "typed_raft", "node"]])
def test_node_does_not_import_the_rich_library_although_it_is_installed(command: list[str]) -> None:
    done = subprocess.run(
        [sys.executable, "-X", "importtime", *command, "--help"], cwd=ROOT, capture_output=True, text=True, check=True
    )
    imported = {line.rpartition("|")[2].strip() for line in done.stderr.splitlines()}
    assert "structlog" in imported
    assert "rich.console" not in imported


def test_rich_library_can_still_be_imported_after_structlog_was_imported_without_it() -> None:
    program = "from util.lazy_imports import import_structlog; import_structlog(); import structlog, rich.console"
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, check=True)
