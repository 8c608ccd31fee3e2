"""Shrinking moves on a scenario's events: fewer, earlier and simpler ones."""

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from simulator.explore.generation.sampling import milliseconds
from simulator.explore.shrinking.search import Search
from simulator.scenarios.events import AnyEvent, KillLeader, PartLeader, type_of

_SCALES: Final = (0.0, 0.1, 0.25, 0.5, 0.75, 0.9)
_GAPS: Final = (0.0, 0.2, 0.5, 0.8)


def drop_fault_kinds(search: Search) -> None:
    """Try removing all faults, then all faults of each kind."""
    search.attempt_events(())
    search.attempt_permanent(())
    for kind in dict.fromkeys(type_of(event) for event in search.events):
        search.attempt_events(tuple(event for event in search.events if type_of(event) != kind))


def fewer_events(search: Search) -> None:
    """Try removing ever smaller runs of consecutive events (Zeller's ddmin)."""
    size = len(search.events)
    while size:
        start = 0
        while start < len(search.events):
            rest = search.events[:start] + search.events[start + size :]
            if not search.attempt_events(rest):
                start += size
        size //= 2


def fewer_permanent_faults(search: Search) -> None:
    """Try removing each fault that remains after the final healing."""
    for number in reversed(range(len(search.permanent))):
        search.attempt_permanent(search.permanent[:number] + search.permanent[number + 1 :])


def fewer_pairs(search: Search) -> None:
    """Try removing pairs of events, since a fault's start and end may only be removable together."""
    for distance in range(2, len(search.events)):
        start = 0
        while start + distance < len(search.events):
            events = search.events
            end = start + distance
            if not search.attempt_events(events[:start] + events[start + 1 : end] + events[end + 1 :]):
                start += 1


def single_fault(search: Search) -> None:
    """Try replacing all events with one leader kill or isolation, at time 0 or at the first or last event's time."""
    times = sorted({0.0, *(event.time for event in (*search.events[:1], *search.events[-1:]))})
    for kind in (KillLeader, PartLeader):
        for time in times if search.events else ():
            search.attempt(search.with_events((kind(time=time),)), 2 * search.seeds)


def earlier_events(search: Search) -> None:
    """Try moving all events closer to the start and to each other."""
    _scale(search)
    if search.events:
        first_s = search.events[0].time
        search.attempt_events(tuple(_at(event, event.time - first_s) for event in search.events))
    for number in range(len(search.events)):
        _close_gap(search, number)


def closer_events(search: Search) -> None:
    """Try moving single events towards a neighbouring event, which may change their order."""
    for number in range(len(search.events)):
        for other in (number - 1, number + 1):
            events = search.events
            if 0 <= other < len(events):
                for share in (0.0, 0.5):
                    time = events[other].time + share * (events[number].time - events[other].time)
                    if search.attempt_events((*events[:number], _at(events[number], time), *events[number + 1 :])):
                        break


def simpler_events(search: Search) -> None:
    """Try default, rounder or smaller parameters, and rounder times, for each event."""
    for number in range(len(search.events)):
        for _ in range(len(msgspec.structs.fields(search.events[number])) * 2):
            event = search.events[number]
            if not any(
                search.attempt_events((*search.events[:number], other, *search.events[number + 1 :]))
                for other in _plainer(event)
            ):
                break


def _scale(search: Search) -> None:
    for scale in _SCALES:
        while search.events and search.attempt_events(tuple(_at(event, event.time * scale) for event in search.events)):
            if not scale:
                return


def _close_gap(search: Search, number: int) -> None:
    """Try shortening the gap before event `number`, moving all later events with it."""
    for share in _GAPS:
        events = search.events
        if number >= len(events):
            return
        gap = events[number].time - (events[number - 1].time if number else 0.0)
        less = gap * (1 - share)
        if less > 0.001 and search.attempt_events(
            (*events[:number], *(_at(event, event.time - less) for event in events[number:]))
        ):
            return


def _at(event: AnyEvent, time: float) -> AnyEvent:
    return replace(event, time=max(milliseconds(time), 0.0))


def _plainer(event: AnyEvent) -> Iterator[AnyEvent]:
    for digits in (0, 1, 2):
        yield replace(event, time=round(event.time, digits))
    for field in msgspec.structs.fields(event):
        value = getattr(event, field.name)
        if not field.required and value != field.default and getattr(event, "rate", 1):
            yield replace(event, **{field.name: field.default})
        if field.name != "time" and isinstance(value, float | int) and not isinstance(value, bool) and value:
            yield from (replace(event, **{field.name: other}) for other in _rounder(field.name, value))


def _rounder(name: str, value: float) -> Iterator[float]:
    """Yield rounder and smaller alternatives to a parameter value. For a rate, 1.0 is tried first."""
    if name == "rate" and value != 1:
        yield 1.0
    for other in (value / 4, value / 2, value):
        rounded = float(f"{other:.1g}")
        if rounded != value:
            yield type(value)(rounded) or value
