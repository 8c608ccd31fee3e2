"""Compatibility of Redis clients with a three-node cluster of the installed package.

`redis-cli`, `redis-benchmark` and several versions of redis-py connect to a follower, and their replies are checked.
The package and each redis-py version are installed with pip into separate virtual environments outside the checkout.
With `--stay` the nodes keep running until Ctrl-C, for trying other clients.

The exit code is 0 if all clients work, otherwise 1.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time
import venv
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from typed_raft.launcher.ports import free_ports
from typed_raft.launcher.process import NodeProcess

ROOT: Final = Path(__file__).resolve().parent.parent
SERVES_S: Final = 30.0
USES: Final = Path(__file__).with_name("support") / "redis_py_check.py"
BENCHMARK: Final = ("-t", "ping,set,get,incr,mset", "-n", "10000", "-c", "50", "--csv")


def environment(folder: Path, *packages: str) -> Path:
    """Create a virtual environment with these packages, and return its `bin` directory."""
    venv.create(folder, with_pip=True)
    pip = [str(folder / "bin" / "python"), "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
    subprocess.run([*pip, *packages], check=True, cwd=folder)  # noqa: S603  # what the command line names
    return folder / "bin"


@contextmanager
def nodes(program: Path, directory: Path) -> Iterator[tuple[int, ...]]:
    """Run three nodes for the duration of the `with` block, and yield their ports."""
    ports = free_ports(3)
    cluster = ",".join(f"127.0.0.1:{port}" for port in ports)
    with ExitStack() as stack:
        for port in ports:
            node = stack.enter_context(closing(NodeProcess(directory / f"data{port}")))
            options = ("--cluster", cluster, "--address", f"127.0.0.1:{port}")
            node.spawn((str(program), "start", str(node.directory), *options), os.environ, directory)
        yield ports


def follower(program: Path, ports: Sequence[int], directory: Path) -> int:
    """Wait until the cluster serves, and return the port of a follower; raises TimeoutError."""
    until = time.monotonic() + SERVES_S
    while time.monotonic() < until:
        said = subprocess.run(  # noqa: S603  # trusted command
            [program, "status", f"127.0.0.1:{ports[0]}"], capture_output=True, text=True, check=False, cwd=directory
        )
        lines = [line.split() for line in said.stdout.splitlines()]
        following = [int(line[1].rpartition(":")[2]) for line in lines if line[2:3] == ["follower"]]
        if said.returncode == 0 and len(following) == len(ports) - 1:
            return following[0]
        time.sleep(0.2)
    raise TimeoutError(f"The nodes did not serve within {SERVES_S:.0f} s.")


def check_client(name: str, command: Sequence[str | Path], directory: Path, *, expected: str | None = None) -> bool:
    """Run a client command, print its result, and return true if it succeeded with the expected output."""
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=directory)  # noqa: S603
    said = done.stdout.strip()
    works = done.returncode == 0 and "rror" not in said and expected in {None, said}
    print(f"{'works' if works else 'FAILS'}  {name}: {said if works else said + done.stderr[-1000:]}", flush=True)
    return works


def check_all(directory: Path, versions: Sequence[str], *, stay: bool) -> bool:
    """Install the package, start a cluster, and return true if all clients work with it."""
    program = environment(directory / "installed", str(ROOT)) / "typed-raft"
    with nodes(program, directory) as ports:
        port = follower(program, ports, directory)
        print(f"Nodes at {', '.join(map(str, ports))}; clients connect to the follower at {port}.", flush=True)
        cli = ("redis-cli", "-p", str(port))
        results = [
            check_client("redis-cli set", (*cli, "set", "greeting", "hello"), directory, expected="OK"),
            check_client("redis-cli get", (*cli, "-3", "get", "greeting"), directory, expected="hello"),
            check_client("redis-benchmark", ("redis-benchmark", "-p", str(port), *BENCHMARK), directory),
        ]
        for version in versions:
            python = environment(directory / f"redis-py-{version}", f"redis>={version},<{int(version) + 1}") / "python"
            results.append(check_client(f"redis-py {version}", (python, USES, str(port)), directory))
        if stay:
            print("The nodes stay up until Ctrl-C.", flush=True)
            with suppress(KeyboardInterrupt):
                signal.pause()
    return all(results)


def main() -> int:
    """Run the check and return the exit code."""
    parser = benchmark_parser("libraries", __doc__)
    parser.add_argument("--versions", default="6,7,8", help="major versions of redis-py from PyPI (default: 6,7,8)")
    parser.add_argument("--stay", action="store_true", help="keep the nodes running until Ctrl-C")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        return 0 if check_all(Path(directory), options.versions.split(","), stay=options.stay) else 1


if __name__ == "__main__":
    sys.exit(main())
