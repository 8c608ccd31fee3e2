"""The bounded wait for actors to stop, which both threaded runtimes use."""

import contextlib
from collections.abc import Sequence

import pykka

from actors.runtime.clock import now
from actors.runtime.pykka_internals import ManagedActor


def stop_actors(actors: Sequence[pykka.ActorRef[ManagedActor]], within_s: float | None) -> None:
    """Ask the actors to stop, and wait until their `on_stop` has run, but at most `within_s` in all."""
    began = now()
    with contextlib.suppress(pykka.Timeout):
        for stopped in [actor.stop(block=False) for actor in reversed(actors)]:
            stopped.get(timeout=None if within_s is None else max(0.0, began + within_s - now()))
