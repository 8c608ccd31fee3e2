"""An environment into which a wheel of this checkout was installed, and a folder to work in apart from both."""

import json
import signal
import socket
import subprocess
import sys
import sysconfig
import venv
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GENEROUS_S = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Environment:
    """Its folder; commands run in the folder `away`."""

    folder: Path
    away: Path

    @property
    def packages(self) -> Path:
        (found,) = self.folder.glob("lib/python*/site-packages")
        return found

    @property
    def variables(self) -> dict[str, str]:
        return {"PATH": f"{self.folder / 'bin'}:/usr/bin:/bin"}

    def run(self, *command: str, timeout_s: float = GENEROUS_S, **variables: str) -> subprocess.CompletedProcess[str]:
        """Run a program of the environment, with additional environment variables."""
        return subprocess.run(
            [str(self.folder / "bin" / command[0]), *command[1:]],
            cwd=self.away,
            env=self.variables | variables,
            capture_output=True,
            text=True,
            check=False,
            timeout=timeout_s,
        )


def made_in(scratch: Path, source: Path | str = ROOT, *, compiled: bool = True) -> Environment:
    """Build the wheel and install it; what it depends on is taken from the environment of the tests, not downloaded."""
    environment = Environment(folder=scratch / "environment", away=scratch / "away")
    environment.away.mkdir()
    venv.create(environment.folder, symlinks=True)
    pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check", "--no-cache-dir"]
    wheels = scratch / "wheels"
    call([*pip, "wheel", "--no-index", "--no-deps", "--no-build-isolation", "--wheel-dir", str(wheels), str(source)])
    (wheel,) = wheels.iterdir()
    python = str(environment.folder / "bin" / "python")
    call(
        [
            *pip,
            "--python",
            python,
            "install",
            "--no-index",
            "--no-deps",
            "--compile" if compiled else "--no-compile",
            str(wheel),
        ]
    )
    (environment.packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    return environment


def call(command: list[str], cwd: Path | None = None) -> None:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False, timeout=GENEROUS_S)
    assert done.returncode == 0, done.stderr


def first_datagram(program: list[str], cwd: Path, variables: dict[str, str]) -> dict[str, object]:
    """Start a replica, return the first message it sends, and check that it exits cleanly on SIGTERM."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as network:
        network.bind(("127.0.0.1", 0))
        network.settimeout(GENEROUS_S)
        command = [*program, str(network.getsockname()[1]), "0000", "0001"]
        with subprocess.Popen(command, cwd=cwd, env=variables) as replica:
            try:
                message = json.loads(network.recv(70_000))
            finally:
                replica.send_signal(signal.SIGTERM)
    assert replica.returncode == 0
    return dict(message)
