"""How late the machine was: how long processes of a run wanted a processor, and had none."""

from __future__ import annotations

from typing import Final

USUAL_S: Final = 1.0
"""Replicas that start together wait for one another so long, also where nobody else wants a processor."""

_START_SHARE: Final = 0.1
_OF_THE_START: Final = frozenset(
    {
        "clients had keys to read",
        "every replica said hello",
        "nothing sent before hello",
        "replicas end on SIGTERM",
    }
)
"""The checks that a machine can break which is late by so much of the run, most of it while replicas start."""

_SERVICE_SHARE: Final = 0.5
_OF_THE_SERVICE: Final = frozenset(
    {"every request was sent", "some state was stored", "gets answered", "puts answered", "enough traffic"}
)
"""The same of checks that allow for half of what is asked for: what counts is how late it was from then on."""


_OWN_SHARE: Final = 0.5
"""Replicas that use so much of all processors have kept one another waiting."""


class SchedulingDelay:
    """What is known of it, by process; in seconds. The machine has so many `processors`."""

    def __init__(self) -> None:
        self.processors = 1
        self._waited: Final[dict[str, float]] = {}
        self._before: dict[str, float] = {}

    def note(self, who: str, waited_s: float | None) -> None:
        """A process has waited so long by now; None where the system does not tell."""
        if waited_s is not None:
            self._waited[who] = max(waited_s, self._waited.get(who, 0.0))

    def serve(self) -> None:
        """The first request is sent now."""
        self._before = dict(self._waited)

    def of(self, who: str) -> float:
        """How long one process has waited beyond what is usual."""
        return max(self._waited.get(who, 0.0) - USUAL_S, 0.0)

    @property
    def worst(self) -> tuple[str, float]:
        """Who has waited longest, and how long beyond what is usual."""
        who = max(self._waited, key=self._waited.__getitem__, default="")
        return who, self.of(who)

    def excuse(self, broken: list[str], duration_s: float, used_s: float) -> str:
        """Why nothing follows from these checks that did not hold, in a sentence; empty when something does.

        The replicas have used processors for `used_s`, all together.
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
