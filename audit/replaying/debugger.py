"""`typed-raft audit state --pdb`: replay of a replica up to one delivery, whose handler then runs in the debugger."""

import operator
from collections import Counter
from collections.abc import Callable
from functools import partial
from types import TracebackType
from typing import Final

from actors.machine_crashes import Crash, stack_of
from audit.reading.crashes import MACHINE_FAILED, describe_crash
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
from util.terminal import as_text


def debug_delivery(trails: Trails, point: str) -> int:
    """Stop at the first line of the handler of the delivery at `point`. Return 1 if the replay stops, else 0.

    If `point` is the record of a machine's crash, stop only where that request crashes.
    """
    import pdb  # noqa: PLC0415, T100  # slow to import

    named = record_at(trails, point)
    trail, located, took = _delivery_at(trails, named, point)
    is_crash = isinstance(named.record, Event) and named.record.event == MACHINE_FAILED
    crashes = _Crashes(named.record.fields.get("request") if isinstance(named.record, Event) and is_crash else None)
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
        hint = "" if is_crash else " `p message` shows it."
        print(f"{name} ({located.place}): {class_name(took.type)}{sender}.{hint}")
        if replay.machine is not None:
            replay.machine.on_crash = crashes.debug
        call = operator.call if is_crash else pdb.Pdb().runcall
        stopped = deliver_all(trail, [located], partial(replay.deliver, call=partial(handle, call)), taken)
        if is_crash and not crashes.count:
            print(f"With this code, `{crashes.request}` does not crash.")
    if stopped is not None:
        print(f"The replay stopped: {stopped}")
    if raised:
        _post_mortem(raised[0].__traceback__)
    return 0 if stopped is None else 1


class _Crashes:
    """Opens the debugger at each crash of `request`, or of any request of the machine if that is None."""

    def __init__(self, request: object) -> None:
        self.request: Final = request
        self.count = 0

    def debug(self, crash: Crash, error: Exception) -> None:
        if self.request is None or self.request == crash.request:
            self.count += 1
            print(as_text(describe_crash(crash._asdict())))
            _post_mortem(stack_of(error))


def _post_mortem(stack: TracebackType | None) -> None:
    import pdb  # noqa: PLC0415, T100  # slow to import

    print("Entering the post-mortem debugger. `w` shows the stack, and `q` quits.")
    pdb.post_mortem(stack)


def _delivery_at(trails: Trails, named: Located, point: str) -> tuple[NodeTrail, Located, Took]:
    """Return the delivery at `point`. For a port call or an event, that is the delivery in which the actor wrote it."""
    trail = next(each for each in trails.nodes if named.file in each.files)
    actor = named.record.actor if isinstance(named.record, Took | Did | Event) else None
    if isinstance(named.record, Event) and isinstance(failed_in := named.record.fields.get("handling"), list):
        actor = str(failed_in[0])
    for position in range(named.position, -1, -1):
        located = trail.records[position]
        if isinstance(located.record, Took) and located.record.actor == actor:
            return trail, located, located.record
    raise ReadError(f"The record {point} belongs to no delivery. Only a trail of level 'full' records them.")
