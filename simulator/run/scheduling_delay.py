"""Scheduling delay: the time that the processes of a run were runnable but had no CPU.

To explain a failed check on starting or stopping in time, a replica must have waited for a tenth of the run. For the
checks on unanswered requests, it must have waited for half of it.
"""

from collections.abc import Collection
from typing import Final, NamedTuple

USUAL_S: Final = 1.0
"""Normal scheduling delay in seconds: replicas that start together compete this long even on an idle machine."""

_START_SHARE: Final = 0.1
_OF_THE_START: Final = frozenset(
    {
        "clients had keys to read",
        "every replica said hello",
        "nothing sent before hello",
        "replicas end on SIGTERM",
    }
)
"""Checks whose failure is blamed on machine overload if a process waited for a CPU for `_START_SHARE` of the run.

Such waiting occurs mostly at start-up.
"""

_SERVICE_SHARE: Final = 0.5
_OF_THE_SERVICE: Final = frozenset(
    {"every request was sent", "some state was stored", "gets answered", "puts answered", "enough traffic"}
)
"""Checks whose failure is blamed on overload only if a process waited for a CPU for `_SERVICE_SHARE` of the run.

Only waiting after the first request counts. The share is high because these checks let half of the requests fail.
"""


_OWN_SHARE: Final = 0.5
"""Share of total CPU capacity above which the replicas caused the delay themselves, so that no failure is excused."""


_HEAVY_SHARE: Final = 0.2
"""Share of a CPU beyond which a replica that serves a few requests is itself the load."""
_STARVED_SHARE: Final = 0.03
_RUNNABLE_SHARE: Final = 0.8
"""A busy loop that competes with its peers gets only `_STARVED_SHARE` of a CPU, but is nearly always runnable."""
_FLOOD_BYTES_PER_S: Final = 200_000
"""Rate of output beyond which a replica is the load, although it mostly waits for the simulator to read."""


class Usage(NamedTuple):
    """The seconds that each process has waited for a CPU, and has used one, and its output, up to some moment."""

    waited_s: dict[str, float]
    used_s: dict[str, float]
    printed_bytes: dict[str, int]


class SchedulingDelay:
    """The measured scheduling delay of each process in seconds, on a machine with `processors` CPUs."""

    def __init__(self) -> None:
        self.processors = 1
        self._waited: Final[dict[str, float]] = {}
        self._used: Final[dict[str, float]] = {}
        self._printed: Final[dict[str, int]] = {}
        self._before: dict[str, float] = {}

    def note(self, who: str, waited_s: float | None) -> None:
        """Record a process's cumulative delay; `waited_s` is None if the operating system does not report it."""
        if waited_s is not None:
            self._waited[who] = max(waited_s, self._waited.get(who, 0.0))

    def note_used(self, who: str, cpu_s: float | None, printed_bytes: int = 0) -> None:
        """Record a replica's cumulative CPU time and output; `cpu_s` is None if the system does not report it."""
        self._printed[who] = printed_bytes
        if cpu_s is not None:
            self._used[who] = cpu_s

    def usage(self) -> Usage:
        """Return the measurements so far, as the start of a period."""
        return Usage(dict(self._waited), dict(self._used), dict(self._printed))

    def longest_since(self, start: Usage, among: Collection[str] = ()) -> float:
        """Return the longest delay of one process since `start`, without the first `USUAL_S` of its life.

        `among` names the processes to consider; by default, all are.
        """
        names = among or self._waited
        delays = (self._waited.get(who, 0.0) - max(start.waited_s.get(who, 0.0), USUAL_S) for who in names)
        return max([0.0, *delays])

    def spinning_since(self, start: Usage, duration_s: float) -> str:
        """Return a replica that has kept a CPU busy during the `duration_s` since `start`, or ''."""
        for who, total_s in self._used.items():
            used_s = total_s - start.used_s.get(who, 0.0)
            runnable_s = used_s + self._waited.get(who, 0.0) - start.waited_s.get(who, 0.0)
            share = _STARVED_SHARE if runnable_s >= _RUNNABLE_SHARE * duration_s else _HEAVY_SHARE
            printed_bytes = self._printed[who] - start.printed_bytes.get(who, 0)
            if used_s >= share * duration_s or printed_bytes >= _FLOOD_BYTES_PER_S * duration_s:
                return who
        return ""

    def serve(self) -> None:
        """Remember the delays at the first request, to separate start-up delay from delay while serving."""
        self._before = dict(self._waited)

    def of(self, who: str) -> float:
        """Return the delay of one process in excess of `USUAL_S`, in seconds."""
        return max(self._waited.get(who, 0.0) - USUAL_S, 0.0)

    @property
    def worst(self) -> tuple[str, float]:
        """The name of the most delayed process, and its delay in excess of `USUAL_S`."""
        who = max(self._waited, key=self._waited.__getitem__, default="")
        return who, self.of(who)

    def excuse(self, broken: list[str], duration_s: float, used_s: float) -> str:
        """Return a message if machine overload explains all failed checks in `broken`, and otherwise an empty string.

        `used_s` is the total CPU time of all replicas.
        """
        if used_s >= _OWN_SHARE * self.processors * duration_s:
            return ""
        who, waited_s = self.worst
        serving_s = max((waited - self._before.get(each, 0.0) for each, waited in self._waited.items()), default=0.0)
        excused: set[str] = set()
        if waited_s >= duration_s * _START_SHARE:
            excused |= _OF_THE_START
        if serving_s >= duration_s * _SERVICE_SHARE:
            excused |= _OF_THE_SERVICE
        if not broken or not excused.issuperset(broken):
            return ""
        return f"the machine was too busy to judge: {who} waited {waited_s:.1f} s of {duration_s:.1f} s for a processor"
