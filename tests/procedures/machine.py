"""A machine on which an operator types the manual's commands."""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from tests.harness.nodes import ROOT, until

NODE, PROXY, ARCHIVER = "typed-raft", "typed-raft-proxy", "typed-raft-archive"
TIMEOUT_S = 120
_SYSTEM_PATH = re.compile(r"(?<![\w/.])(?=/(etc|opt|var/lib|usr/local|backups)/)")
_FOLDERS = ("etc/ssl", "etc/systemd/system", "home/deploy", "environment/bin", "opt", "run", "usr/local/bin", "var/lib")


class Machine:
    """A shell in the network namespace that `inside` enters. Paths such as `/etc/typed-raft` lie below `root`."""

    def __init__(self, root: Path, inside: Sequence[str] = ()) -> None:
        assert shlex.quote(str(root)) == str(root), "the path is put into commands without quotes"
        self.name, self.root, self.home, self._inside = root.name, root, root / "home", inside
        self.address = f"{self.name}:7001"
        self.variables: dict[str, str] = {}
        """The variables that the operator has exported."""
        for each in _FOLDERS:
            (root / each).mkdir(parents=True)
        for each in (ROOT / "deploy").iterdir():
            if each.suffix in {".service", ".socket", ".toml"}:
                (self.home / "deploy" / each.name).write_text(self._local(each.read_text()))
        for name, script in {"pip": ":", "typed-raft": f'exec "{sys.executable}" -m typed_raft "$@"'}.items():
            program = root / "environment/bin" / name
            program.write_text(f"#!/bin/sh\n{script}\n")
            program.chmod(0o755)

    def _local(self, text: str) -> str:
        return _SYSTEM_PATH.sub(str(self.root), text)

    def path(self, name: str) -> Path:
        """Return the file that this machine's commands call `name`."""
        return self.home / self._local(name)

    def run(self, commands: str, *, code: int = 0) -> str:
        """Run shell commands up to the first failure, assert the exit code, and return the output."""
        print(f"{self.name}$ {commands.strip()}", flush=True)
        variables = {name: self._local(value) for name, value in self.variables.items()}
        done = subprocess.run(
            (
                *self._inside,
                "bash",
                "-ec",
                f'. "$0"\n{self._local(commands)}',
                Path(__file__).with_name("stand_ins.sh"),
            ),
            cwd=self.home,
            env={"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "MACHINE": str(self.root), **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        assert done.returncode == code, f"exit code {done.returncode}: {done.stdout}"
        return done.stdout

    def is_running(self, service: str = NODE) -> bool:
        return (self.root / "run" / f"{service}.pid").exists()

    def environment_of(self, service: str) -> Path:
        """Return the folder from which a running service was started."""
        pid = int((self.root / "run" / f"{service}.pid").read_text())
        variables = Path(f"/proc/{pid}/environ")
        return Path(until(lambda: re.search(r"INSTALLED_IN=([^\0]+)", variables.read_text()), "it has not begun")[1])

    def log(self, service: str = NODE) -> str:
        """Return the output of all runs of a service."""
        return (self.root / "run" / f"{service}.log").read_text()

    def wait_for_log(self, text: str, service: str = NODE, *, after: int = 0) -> None:
        """Wait for a text in a service's log, behind the first `after` characters."""
        problem = f"{service} on {self.name} has not logged {text!r}"
        until(lambda: text in self.log(service)[after:] or not self.is_running(service), problem, TIMEOUT_S)
        assert text in self.log(service)[after:], problem
