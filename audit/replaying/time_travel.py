"""Reconstruction of the state of all actors at a point in the run, by replaying the trail up to it."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from audit.decoding.messages import UndecodableError
from audit.reading.files import ReadError
from audit.reading.records import Event, Located, Took
from audit.reading.trails import NodeTrail
from audit.replaying.comparison import compare_up_to, replay_of
from audit.replaying.divergence import Divergence
from audit.replaying.inspection import Plain, state_of
from audit.replaying.points import Cut
from audit.replaying.replay import ReplayError, StorageExtent


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaState:
    """The actors of one replica at a point: the state of each, and the number of messages that it had handled.

    `kept` is the extent of the storage. `stopped` says where and why the replay ended before the point, or is None.
    `states` is empty if the replay could not start.
    """

    node: str
    taken: dict[str, int]
    states: dict[str, Plain]
    kept: StorageExtent | None
    stopped: str | None
    divergence: Divergence | None = None


def replay_to(trail: NodeTrail, cut: Cut) -> ReplicaState:
    """Replay `trail` up to the cut, or as far as possible, and return the state of its actors."""
    try:
        replay = replay_of(trail)
    except ReplayError as error:
        return _unknown(trail, str(error).removesuffix("."))
    counts: Counter[str] = Counter()
    divergence, deliver = compare_up_to(trail, replay, cut.counts[trail.name])
    stopped = deliver_all(trail, cut.of(trail), deliver, counts)
    taken = {name: counts[name] for name in sorted(replay.actors)}  # includes actors spawned during replay
    states = {name: state_of(replay.actors[name]) for name in taken}
    return ReplicaState(
        node=trail.name, taken=taken, states=states, kept=replay.storage.kept(), stopped=stopped, divergence=divergence
    )


def _unknown(trail: NodeTrail, why: str) -> ReplicaState:
    return ReplicaState(node=trail.name, taken={}, states={}, kept=None, stopped=why)


def check_states(moments: Sequence[ReplicaState], actors: Sequence[str]) -> None:
    """Raise ReadError if no state could be reconstructed, or if one of `actors` exists in no replica."""
    known = {name for each in moments for name in each.states}
    if not known:
        why = "; ".join(f"the state of {each.node} cannot be reconstructed: {each.stopped}" for each in moments)
        raise ReadError(f"There is no state to show: {why}.")
    for actor in actors:
        if actor not in known:
            raise ReadError(f"There is no actor {actor!r}; there are {', '.join(sorted(known))}.")


def deliver_all(
    trail: NodeTrail, records: Iterable[Located], deliver: Callable[[Took], object], taken: Counter[str]
) -> str | None:
    """Deliver the messages among `records`, and count them in `taken`. Return the reason for an early stop, or None."""
    for located in records:
        record = located.record
        if isinstance(record, Event) and record.event == "trail.shed":
            return f"records are missing from {located.place} on: the replica dropped them under load"
        if not isinstance(record, Took):
            continue
        if located.position in trail.damaged or taken[record.actor] != record.n - 1:
            return f"records are missing or damaged at {located.place}"
        try:
            deliver(record)
        except UndecodableError as error:
            return f"{located.place} cannot be decoded: {error}"
        except Exception as error:  # noqa: BLE001 # any exception of an actor ends the replay
            return f"{record.actor} fails at {located.place}: {error!r}"
        taken[record.actor] = record.n
    return None
