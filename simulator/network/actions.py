"""Actions: the only side effects of a run, returned as values.

A run itself uses no socket, clock or process. Its driver (real processes, or actors in virtual time) executes the
actions immediately and in order.
"""

from dataclasses import dataclass
from typing import TypeAlias

from simulator.scenarios.events import Buffers, DiskFault, LateTimers, MemberChange, Slow
from simulator.scenarios.ids import NodeId


@dataclass(frozen=True, slots=True, kw_only=True)
class Deliver:
    """Action that delivers one datagram to a replica immediately."""

    to: NodeId
    payload: bytes
    is_request: bool = False
    """True if the datagram is a client request that expects a reply."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Start:
    """Action that starts a replica's process."""

    replica: NodeId


@dataclass(frozen=True, slots=True, kw_only=True)
class Terminate:
    """Action that stops a replica with SIGTERM, waits for it to exit and then calls the run's `exited`.

    Nothing is delivered meanwhile. With `by_force` the signal is SIGKILL, so the replica cannot write anything more.
    """

    replica: NodeId
    by_force: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Pause:
    """Action that suspends a replica (SIGSTOP); datagrams keep queuing in its socket."""

    replica: NodeId
    stops_clock: bool = False
    """True to freeze the replica's monotonic clock as well; virtual time only."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Resume:
    """Action that resumes a paused replica (SIGCONT)."""

    replica: NodeId


@dataclass(frozen=True, slots=True, kw_only=True)
class Disturb:
    """Action that degrades the simulated machines (slowness, late timers, small buffers); virtual time only.

    An `event` of None restores normal operation.
    """

    event: Slow | LateTimers | Buffers | None


@dataclass(frozen=True, slots=True, kw_only=True)
class FailDisk:
    """Action that injects a disk fault into a replica; virtual time only.

    A stalled or full disk stays so until `Disturb(event=None)` clears all faults.
    """

    replica: NodeId
    event: DiskFault


@dataclass(frozen=True, slots=True, kw_only=True)
class Wipe:
    """Action that deletes all stored data of a stopped replica."""

    replica: NodeId


@dataclass(frozen=True, slots=True, kw_only=True)
class HandOver:
    """Action that makes a leader transfer its leadership; virtual time only."""

    replica: NodeId


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeMembers:
    """Action that requests a membership change, concerning `replica` if it names one; virtual time only."""

    change: MemberChange
    replica: NodeId | None


@dataclass(frozen=True, slots=True, kw_only=True)
class HangStore:
    """Action that blocks a replica's store for `seconds`; virtual time only."""

    replica: NodeId
    seconds: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Reset:
    """Action that resets the connections from a replica to `peers` others; virtual time only."""

    replica: NodeId
    peers: int


Action: TypeAlias = (
    Deliver
    | Start
    | Terminate
    | Pause
    | Resume
    | Disturb
    | FailDisk
    | Wipe
    | HandOver
    | ChangeMembers
    | HangStore
    | Reset
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Exit:
    """Exit status and resource usage of a replica's process."""

    code: int
    """Exit code, or the negated number of the signal that killed the process."""
    took_ms: float | None = None
    """Milliseconds from SIGTERM to exit; None if the process exited on its own, and in virtual time."""
    forced: bool = False
    """True if the process ignored SIGTERM and had to be killed."""
    cpu_s: float | None = None
    memory_peak_kb: int | None = None
    """Peak resident memory. Like `cpu_s`, it is None in virtual time, which has no real processes."""
    last_words: str = ""
    """The last lines of the process's stderr, or of its stdout if stderr is empty."""
