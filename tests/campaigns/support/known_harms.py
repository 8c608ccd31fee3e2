"""The harm to jobs that the caveats of `docs/guarantees.md` admit for libraries with default settings."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final, Literal, NamedTuple

type Harm = Literal["lost", "repeated", "failed"]

HARMS: Final[tuple[Harm, ...]] = ("lost", "repeated", "failed")


class Known(NamedTuple):
    """A harm that a library can suffer once an outage reaches a timeout of its own."""

    library: str
    harm: Harm
    outage_s_min: int
    caveat: str
    """Words of the caveat."""


_RESEND: Final = "if its client times out and resends it"
_DROPPED: Final = "where a frozen Redis would execute it later"
_LEFT: Final = "A job can be lost if its client leaves before the reply"
_LOCK: Final = "A job queue with default settings can"

KNOWN: Final = (
    Known("BullMQ", "repeated", 15, _LOCK),
    Known("Celery", "failed", 120, _DROPPED),
    Known("Laravel", "failed", 60, _DROPPED),
    Known("Laravel", "lost", 60, _LEFT),
    Known("Laravel", "repeated", 60, _DROPPED),
    Known("RQ", "failed", 60, _LOCK),
    Known("Sidekiq", "repeated", 1, _RESEND),
)


def unexplained(library: str, by_outage: Mapping[int, Counter[str]], with_redis: Counter[str]) -> Iterator[str]:
    """Yield a message for each harm that the library has never suffered with Redis, and that `KNOWN` does not list."""
    limits = {each.harm: each.outage_s_min for each in KNOWN if each.library == library}
    for outage_s, harms in by_outage.items():
        for harm in HARMS:
            is_known = harm in limits and outage_s >= limits[harm]
            if harms[harm] and not with_redis[harm] and not is_known:
                yield (
                    f"{library} has {harms[harm]} {harm} jobs after an outage of {outage_s} s. It has none with Redis, "
                    "and no caveat lists that."
                )
