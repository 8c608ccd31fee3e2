"""`typed-raft audit state --pdb`: replay of a replica up to one delivery, whose handler then runs in the debugger."""

import operator
from collections import Counter
from collections.abc import Callable
from functools import partial

from audit.reading.files import ReadError
from audit.reading.records import Did, Event, Located, Took
from audit.reading.trails import NodeTrail, Trails
from audit.replaying.caveats import replay_caveats
from audit.replaying.comparison import first_divergence, replay_of
from audit.replaying.points import record_at
from audit.replaying.replay import Caller, ReplayError
from audit.replaying.stage import breakpoints_ignored
from audit.replaying.time_travel import deliver_all
from messages.recorded_names import class_name


def debug_delivery(trails: Trails, point: str) -> int:
    """Stop at the first line of the handler of the delivery at `point`. Return 1 if the replay stops, else 0."""
    import pdb  # noqa: PLC0415, T100  # slow to import

    trail, located, took = _delivery_at(trails, point)
    name = f"{trail.name}/{took.actor}/{took.n}"
    try:
        replay = replay_of(trail)
    except ReplayError as error:
        raise ReadError(f"Cannot replay {name}: {str(error).removesuffix('.')}.") from error
    for caveat in replay_caveats(trail, first_divergence(trail, located.position + 1)):
        print(f"{trail.name}: {caveat}")
    raised, taken = list[Exception](), Counter[str]()

    def handle(call: Caller, handler: Callable[[object], object], message: object) -> object:
        try:
            return call(handler, message)
        except Exception as error:
            raised.append(error)
            raise

    with breakpoints_ignored():
        deliver = partial(replay.deliver, call=partial(handle, operator.call))
        stopped = deliver_all(trail, trail.records[: located.position], deliver, taken)
    if stopped is None:
        sender = "" if took.by is None else f", sent in {trail.name}/{took.by[0]}/{took.by[1]}"
        print(f"{name} ({located.place}): {class_name(took.type)}{sender}. `p message` shows it.")
        stopped = deliver_all(trail, [located], partial(replay.deliver, call=partial(handle, pdb.Pdb().runcall)), taken)
    if stopped is not None:
        print(f"The replay stopped: {stopped}")
    if raised:
        print("Entering the post-mortem debugger. `w` shows the stack, and `q` quits.")
        pdb.post_mortem(raised[0].__traceback__)
    return 0 if stopped is None else 1


def _delivery_at(trails: Trails, point: str) -> tuple[NodeTrail, Located, Took]:
    """Return the delivery at `point`. For a port call or an event, that is the delivery in which the actor wrote it."""
    named = record_at(trails, point)
    trail = next(each for each in trails.nodes if named.file in each.files)
    actor = named.record.actor if isinstance(named.record, Took | Did | Event) else None
    if isinstance(named.record, Event) and isinstance(failed_in := named.record.fields.get("handling"), list):
        actor = str(failed_in[0])
    for position in range(named.position, -1, -1):
        located = trail.records[position]
        if isinstance(located.record, Took) and located.record.actor == actor:
            return trail, located, located.record
    raise ReadError(f"The record {point} belongs to no delivery. Only a trail of level 'full' records them.")
