"""The report of a failure, which the simulator passes to the page of its run."""

from collections.abc import Iterable
from dataclasses import dataclass

from trail.network.display import unicode


@dataclass(frozen=True, slots=True, kw_only=True)
class Story:
    """A failure, the events that led to it, and the hint."""

    headline: str
    events: tuple[tuple[float | None, str], ...]
    """Seconds since the first request, and text. Events with a time are numbered; the others continue the last one."""
    hint: str

    @classmethod
    def of(cls, headline: str, events: Iterable[tuple[float | None, str]], hint: str) -> Story:
        """Return a story that UTF-8 can encode, whatever a replica has printed."""
        return cls(headline=unicode(headline), events=tuple((at, unicode(text)) for at, text in events), hint=hint)
