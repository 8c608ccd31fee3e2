"""The default trail directory: one for each run of a simulator, on which the replicas agree without its help.

Each replica leaves a small file in its run's directory, and keeps that file locked while it lives. A starting replica
joins a run that has the same simulator and members, and in which its own ID is not alive. In order, it prefers:

1. a live run that has used its port;
2. a live run with a port for each replica;
3. a run that has used its disk, so a cluster that restarts with `RAFT_DATA` continues its trail.

If there is none, it starts a new run. So a new directory begins under another simulator process, or when all replicas
have ended and start without their data. The replicas' hidden `.lock` files are no part of the trail.

Set `RAFT_TRAIL`, to a new directory for each run, if:

- the replicas have different working directories;
- one simulator process runs several clusters at once, with the same IDs and a port for each replica;
- you start the replicas from several terminals on macOS.
"""

import fcntl
import time
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import BinaryIO, Final

import msgspec

from trail.format import LOCK
from util.presence import matching

_TURN_WAIT_S: Final = 2.0
"""Maximum wait for another replica to choose its run, in seconds. The simulator may have paused that replica."""

_POLL_S: Final = 0.002


class Participant(msgspec.Struct, frozen=True, kw_only=True):
    """A replica's identity within a run. `disk` is the ID of its data directory, if it has one."""

    node: str
    members: frozenset[str]
    port: int
    shares_port: bool
    disk: str | None


def join_run(first: Path, me: Participant) -> tuple[Path, BinaryIO]:
    """Return the directory of the replica's run, and a file to keep open while it lives. Raises OSError.

    `first` is the directory of the simulator's first run. Later ones append `-2`, `-3` and so on.
    """
    first.mkdir(0o700, parents=True, exist_ok=True)
    with (first / LOCK).open("ab") as turn:
        deadline = time.monotonic() + _TURN_WAIT_S
        while not _try_lock(turn) and time.monotonic() < deadline:
            time.sleep(_POLL_S)
        directory = _choose(first, me)
        directory.mkdir(0o700, exist_ok=True)
        own = (directory / f".{me.node}{LOCK}").open("wb", buffering=0)
        _try_lock(own)
        own.write(msgspec.json.encode(me))
    return directory, own


def _choose(first: Path, me: Participant) -> Path:
    """Return the run that fits best, and of equal ones the newest; or else an unused directory."""
    by_preference: dict[int, Path] = {}
    directory = first
    for number in count(2):
        if not (files := matching(directory, f".????{LOCK}")):
            break
        if (preference := _preference(files, me)) is not None:
            by_preference[preference] = directory
        directory = first.with_name(f"{first.name}-{number}")
    return by_preference[min(by_preference)] if by_preference else directory


def _preference(files: list[Path], me: Participant) -> int | None:
    """Return the number of the rule by which the replica belongs to the run with these files, or None."""
    known, alive = list[Participant](), set[str]()
    for path in files:
        with path.open("r+b") as file, suppress(msgspec.DecodeError):  # a replica was killed while it joined
            known.append(msgspec.json.decode(file.read(), type=Participant))
            if not _try_lock(file):
                alive.add(known[-1].node)
    if me.node in alive or any(each.members != me.members for each in known):
        return None
    if alive and any(each.port == me.port for each in known):
        return 1
    if alive and not any(each.shares_port for each in (me, *known)):
        return 2
    return 3 if me.disk is not None and any(each.disk == me.disk for each in known) else None


def _try_lock(file: BinaryIO) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
