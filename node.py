#!/usr/bin/env python3
"""The process of one replica for a network simulator: command line, startup and shutdown.

A simulator runs `./node.py PORT ID OTHER...` from a plain shell with any `python3`, and the script switches to the
project's virtual environment if necessary. The code before that switch must parse and run on any Python 3.
"""

from __future__ import annotations

import importlib.util
import os
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
REQUIREMENTS = {"msgspec": ((0, 20), ()), "pykka": ((4, 5), (5,)), "structlog": ((25,), ())}
"""Required packages, as in `pyproject.toml`: the minimum version, and the exclusive upper bound if there is one."""


def is_installed(name: str) -> bool:
    """Check that a package is installed in a supported version. A package without version metadata is accepted.

    The version is read from the name of the metadata directory, because `importlib.metadata` is too slow for startup.
    """
    found = importlib.util.find_spec(name)
    if found is None or found.origin is None:
        return False
    least, below = REQUIREMENTS[name]
    for entry in os.listdir(os.path.dirname(os.path.dirname(found.origin))):  # noqa: PTH120, PTH208 # faster
        package, _, rest = entry.partition("-")
        if package.lower() == name and rest.endswith((".dist-info", ".egg-info")):
            version = tuple(int(part) for part in rest.split("-")[0].split(".") if part.isdigit())
            return least <= version and (not below or version < below)
    return True


def use_environment() -> None:
    """Re-execute in the project's `.venv`, unless this Python meets all requirements; exit if neither does."""
    if sys.version_info >= (3, 11) and all(is_installed(name) for name in REQUIREMENTS):
        return
    environment = HERE / ".venv"
    python = environment / "bin" / "python"
    if os.access(python, os.X_OK) and Path(sys.prefix).resolve() != environment.resolve():
        os.execv(str(python), [str(python), str(HERE / "node.py"), *sys.argv[1:]])  # noqa: S606 # needs no shell
    sentence = "node.py needs Python 3.11 or newer with at least {}: run 'make environment' in {} once."
    needed = ("{} {}".format(name, ".".join(map(str, least))) for name, (least, _) in REQUIREMENTS.items())
    sys.stderr.write(sentence.format(", ".join(needed), HERE) + "\n")
    sys.exit(2)


if __name__ == "__main__":
    use_environment()
    from util.lazy_imports import import_structlog, pause_gc

    pause_gc()
    import_structlog()

import argparse
import contextlib
import re
import signal
import threading
import time
import traceback
from collections.abc import Mapping
from stat import S_ISREG
from typing import Never, TextIO, cast

from structlog.typing import EventDict

from actors.ports import Storage
from actors.runtime.clock import now
from actors.runtime.logical_clock import LogicalClock
from actors.runtime.threads import ThreadRuntime
from actors.runtime.udp import UdpDatagrams, bound_socket, note_small_buffers
from actors.settings import Settings, SettingsError, described, seed_from, settings_from
from actors.storage import MemoryStorage
from actors.wiring import Replica, wire
from messages.consensus import Restored, RestoredChunk
from messages.ids import NOBODY, NodeId
from recording import Recorder, source_digest, wire_recorded
from storage import ClockBound, SqliteStorage, StorageError, WrongDirectoryError
from trail import LEVELS, Level, Opening, Trail, TrailError, audit_log, level_from, rotation_from, run_directory
from trail.format import DISK, MEMORY
from util.arguments import ArgumentParser
from util.lazy_imports import resume_gc
from util.log_stream import DRAIN_S, LogStream, open_standard_streams
from util.program_name import command
from util.terminal import show_any_character
from util.threads import stop_on_thread_failure
from util.version import VERSION

DATA = "RAFT_DATA"

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
"""The signals that stop a node. They are blocked before any thread starts, so only the main thread receives them."""

FINAL_FLUSH_S = 0.05
"""Maximum wait for the final trail flush when the node exits, in seconds."""

FAILURE_FLUSH_S = 0.15
"""Maximum extra wait after a failure, in seconds, to flush the named events; the last of them gives the reason."""

EPILOG = f"""\
IDs are four upper-case hexadecimal digits: 0001, 00A1. FFFF is reserved: it means no replica, or broadcast.

Settings are environment variables; use the same values on all replicas of a cluster. Numbers are decimal integers
(RAFT_HEARTBEAT_MS=400). An empty variable counts as unset, but RAFT_DATA must not be empty.
{described()}
  RAFT_SEED                        seed of the election timeouts, printable ASCII (default: random, logged in the trail)
  RAFT_DATA                        directory for persistent data (default: none, data is kept in memory)
  RAFT_TRAIL                       directory of the audit trail (default: runs/run-... under the working directory)
  RAFT_TRAIL_LEVEL                 {", ".join(LEVELS)} (default: full)
  RAFT_TRAIL_PART_MB               size in MB at which a new trail file is started, 1 to 100000 (default: 64)
  RAFT_TRAIL_PARTS_MAX             maximum number of trail files kept, 2 to 100000 (default: 0, keep all)
"""


class Process:
    """A running replica. It exits at once on SIGTERM or SIGINT, and with a traceback if any actor fails."""

    def __init__(
        self, me: NodeId, peers: tuple[NodeId, ...], settings: Settings, environment: Mapping[str, str]
    ) -> None:
        self._me = me
        self._peers = peers
        self._settings = settings
        self._seed = seed_from(environment, otherwise=os.urandom(8).hex())
        self._data = data_from(environment)
        self._storage, self._restored = self._open_storage()
        self._clock = self._create_clock()
        self._level: Level = level_from(environment)
        self._trail = self._open_trail(environment)
        if self._trail is None:
            self._level = "off"
        self._audit = audit_log(
            self._write, node=me, clock=now, logical_clock=lambda: self._clock.value, level=self._level
        )
        self._failing = threading.Lock()
        self._recorder: Recorder | None = None

    def _open_storage(self) -> tuple[Storage, tuple[RestoredChunk | Restored, ...]]:
        """Open the storage: in memory, or in `RAFT_DATA` with the state restored from it. Raises StorageError."""
        if not self._data:
            return MemoryStorage(), ()
        storage = SqliteStorage.open(Path(self._data), me=self._me, cluster=self._peers, preloads=True)
        return storage, tuple(storage.restored())

    def _create_clock(self) -> LogicalClock:
        """Create the Lamport clock: at 0 or, with a data directory, above any value from before the restart."""
        if not self._data:
            return LogicalClock()
        bound = ClockBound(Path(self._data) / self._me)
        return LogicalClock(max(time.time_ns() // 1000, bound.value), bound.reserve)

    def _open_trail(self, environment: Mapping[str, str]) -> Trail | None:
        """Open the audit trail. If it cannot be created, report that and return None: the node serves without it."""
        rotation = rotation_from(environment)
        if self._level == "off":
            return None
        opening = Opening(
            node=self._me,
            peers=self._peers,
            settings=self._settings,
            seed=self._seed,
            storage=DISK if self._data else MEMORY,
            level=self._level,
            version=VERSION,
            code=source_digest(),
        )
        try:
            return Trail(run_directory(environment, Path()), opening, rotation=rotation, clock=now)
        except TrailError as error:
            sys.stderr.write(f"{error} Continuing without a trail.\n")
            return None

    def _write(self, record: EventDict) -> None:
        if self._trail is not None:
            self._trail.write(record)

    def run(self, port: int) -> Never:
        """Serve until a stop signal arrives or any thread fails."""
        stop_on_thread_failure(self.fail)
        bound = bound_socket()
        audit = self._audit.bind(actor="node")
        audit.info("node.started", version=VERSION, port=port)
        note_small_buffers(bound, audit)
        datagrams = UdpDatagrams(bound, port, self._clock, audit)
        runtime = ThreadRuntime(bound=bound, clock=self._clock, fail_stop=self.fail)
        self._wire(runtime, datagrams)
        runtime.run()
        audit.info("node.stopped", signal=signal.Signals(signal.sigwait(STOP_SIGNALS)).name)
        self._exit(0)

    def _wire(self, runtime: ThreadRuntime, datagrams: UdpDatagrams) -> None:
        """Build the actors, with recording wrappers if the trail level is `full`."""
        replica = Replica(
            me=self._me,
            peers=self._peers,
            settings=self._settings,
            seed=self._seed,
            audit=self._audit,
            datagrams=datagrams,
            storage=self._storage,
            restored=self._restored,
            storage_waits=bool(self._data),
        )
        if self._trail is None or self._level != "full":
            wire(runtime, replica, started_at=now())
            return
        recorder = self._recorder = Recorder(self._trail, node=self._me, clock=now, logical_clock=self._clock)
        wire_recorded(runtime, replica, datagrams, recorder, started_at=now())

    def fail(self, error: BaseException) -> None:
        """Report an exception and exit with code 1 (fail-stop): continuing after it could violate Raft's guarantees."""
        if not self._failing.acquire(blocking=False):
            return
        try:
            text = "".join(traceback.format_exception(error))
            thread = threading.current_thread().name
            handling = self._recorder.here.cause if self._recorder is not None else None
            self._audit.critical("node.failed", thread=thread, handling=handling, error=repr(error), traceback=text)
            sys.stderr.write(f"Replica {self._me} failed: {text}")
            if self._trail is not None:
                self._trail.close(within_s=FINAL_FLUSH_S)
                self._trail.close_with_events_only(within_s=FAILURE_FLUSH_S)
            drain_stderr(DRAIN_S)
        finally:
            os._exit(1)

    def _exit(self, code: int) -> Never:
        """Flush the trail and stderr briefly, then exit without waiting for other threads."""
        if self._trail is not None:
            self._trail.close(within_s=FINAL_FLUSH_S)
        drain_stderr(FINAL_FLUSH_S)
        os._exit(code)


def drain_stderr(within_s: float) -> None:
    """Wait for queued log lines, but no longer than `within_s`: stderr may be a pipe that is never read."""
    if isinstance(sys.stderr, LogStream):
        sys.stderr.drain(within_s)


def data_from(environment: Mapping[str, str]) -> str:
    """Return the data directory in `RAFT_DATA`, or "" if it is unset. Raises SettingsError if it is invalid."""
    data = environment.get(DATA)
    if data is not None and not data.strip():
        raise SettingsError(f"{DATA} is empty; set it to a directory, or unset it to keep all data in memory.")
    try:
        if data and S_ISREG((Path(data) / "raft.sqlite").stat().st_mode):
            raise SettingsError(f"{data} is the directory of a single replica; set {DATA} to its parent.")
    except (FileNotFoundError, NotADirectoryError):
        pass
    except OSError as error:
        raise SettingsError(f"{data} cannot be used as {DATA}: {(error.strerror or str(error)).lower()}.") from None
    return data or ""


def parse_node_id(text: str) -> NodeId:
    """Parse a replica ID for argparse; raises ArgumentTypeError."""
    if not re.fullmatch("[0-9A-F]{4}", text) or text == NOBODY:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not a valid ID: expected four upper-case hex digits, such as 00A1; {NOBODY} is reserved"
        )
    return NodeId(text)


def parse_port(text: str) -> int:
    """Parse a UDP port for argparse; raises ArgumentTypeError."""
    if not (text.isascii() and text.isdigit() and len(text) <= len("65535") and 0 < int(text) < 65_536):
        raise argparse.ArgumentTypeError(f"{text!r} is not a valid UDP port: expected a number from 1 to 65535")
    return int(text)


def arguments(argv: list[str]) -> argparse.Namespace:
    """Parse the command line; exit with a usage error if it is invalid."""
    parser = ArgumentParser(
        prog="node.py" if __name__ == "__main__" else f"{command()} node",
        description="One replica of a key-value store replicated by Raft, for a network simulator on this machine.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("port", metavar="PORT", type=parse_port, help="the simulator's UDP port on localhost")
    parser.add_argument("me", metavar="ID", type=parse_node_id, help="this replica's ID, such as 0001")
    parser.add_argument(
        "peers", metavar="OTHER", type=parse_node_id, nargs="+", help="the other replicas' IDs, such as 0002 0003"
    )
    parser.add_argument("--version", action="version", version=f"typed-raft {VERSION}")
    parsed = parser.parse_args(argv)
    if len({parsed.me, *parsed.peers}) != 1 + len(parsed.peers):
        parser.error("replica IDs must be unique")
    return parsed


def main(argv: list[str]) -> Never:
    """Run one replica until the process exits."""
    open_standard_streams()
    show_any_character()  # --help names files of this installation
    parsed = arguments(argv)
    signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    with contextlib.redirect_stderr(cast("TextIO", LogStream())):
        try:
            process = Process(parsed.me, tuple(parsed.peers), settings_from(os.environ), os.environ)
        except (SettingsError, StorageError, TrailError) as error:
            sys.stderr.write(f"{error.explain(DATA) if isinstance(error, WrongDirectoryError) else error}\n")
            drain_stderr(DRAIN_S)
            sys.exit(2)
        try:
            process.run(parsed.port)
        except Exception as error:
            process.fail(error)
            raise


if __name__ == "__main__":
    resume_gc()
    main(sys.argv[1:])
