"""The examples of `docs/tutorial-replica.md` run, and print the lines that it shows."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.documents import DOCS

PAGE: Final = (DOCS / "tutorial-replica.md").read_text(encoding="utf-8")
MYPY: Final = ["-m", "mypy", "--config-file", str(DOCS.parent / "mypy.ini")]
MODULES: Final = {"typed-raft": ["-m", "typed_raft"], "mypy": MYPY, "python": []}


@pytest.mark.processes
def test_every_tutorial_command_prints_the_lines_shown(tmp_path: Path) -> None:
    for name, source in re.findall(r"Save this as (\S+):\n\n```python\n(.*?)```", PAGE, re.DOTALL):
        (tmp_path / name).write_text(source, encoding="utf-8")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("RAFT_")}
    environment |= {"PYTHONPATH": str(DOCS.parent), "MYPYPATH": str(DOCS.parent)}
    examples = re.findall(r"^\$ (.+)\n((?:[^$`].*\n)*)", PAGE, re.MULTILINE)
    assert examples
    for command, shown in examples:
        program, *arguments = shlex.split(command)
        done = subprocess.run(
            [sys.executable, *MODULES[program], *arguments],
            cwd=tmp_path,
            env=environment,
            capture_output=True,
            encoding="utf-8",
            check=False,
        )
        assert done.returncode == (1 if program == "mypy" else 0), done.stdout + done.stderr
        printed = iter(done.stdout.splitlines())
        assert [line for line in shown.splitlines() if line.strip() != "..." and line not in printed] == [], done.stdout
