"""`lazy import` in a served module, or in one that it uses, changes nothing."""

import subprocess
import sys

import pytest

from util.installation import child_environment

pytestmark = [pytest.mark.processes, pytest.mark.skipif(sys.version_info < (3, 15), reason="needs `lazy import`")]

FILES = {
    "rules/__init__.py": "",
    "rules/errors.py": "class SoldOut(Exception): pass",
    "seats.py": "lazy import rules.errors\nlazy import not_installed\ndef take(): raise rules.errors.SoldOut",
    "show.py": """
from typed_raft import Replicated, command
lazy from seats import take

class Show(Replicated):
    @command
    def buy(self) -> None:
        take()
""",
    "caller.py": """
import pathlib, typed_raft
from typed_raft.testing import LocalCluster
from show import Show
lazy from rules.errors import SoldOut

with LocalCluster(1, objects=[Show]) as cluster, typed_raft.connect(cluster.addresses) as store:
    pathlib.Path("seats.py").write_text(pathlib.Path("seats.py").read_text().replace("raise", "return"))
    try:
        Show.open(store, "gala").buy()
    except SoldOut:
        print("caught")
""",
}


def test_node_keeps_the_code_of_its_start_and_the_caller_gets_the_exception(tmp_path):
    (tmp_path / "rules").mkdir()
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    done = subprocess.run(
        [sys.executable, "caller.py"],
        cwd=tmp_path,
        env=child_environment(),
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stdout == "caught\n", done.stderr
