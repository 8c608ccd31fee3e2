"""The text report of shrinking: the size reduction, the remaining events, the violation, and commands to inspect it."""

from collections.abc import Iterator
from pathlib import Path

import msgspec

from simulator.explore.shrinking.shrinking import ShrinkResult
from simulator.explore.shrinking.trials import Failure
from simulator.scenarios.events import AnyEvent, type_of
from util.program_name import command, quoted
from util.tables import ALL_BUT_FIRST, aligned


def text_of(shrunk: ShrinkResult, out: Path, trails: Path | None) -> str:
    """Format the report. `out` is the reduced scenario's file, and `trails` its trail directory, if any."""
    return "\n".join([*_lines(shrunk), "", *_commands(out, trails)]) + "\n"


def describe_event(event: AnyEvent) -> str:
    """Format an event as one line with its time, type and parameters."""
    parameters = [f"{name} {_shown(getattr(event, name))}" for name in event.__struct_fields__ if name != "time"]
    return f"{event.time:8.3f} s  {type_of(event)}" + (f": {', '.join(parameters)}" if parameters else "")


def _lines(shrunk: ShrinkResult) -> Iterator[str]:
    before, after = shrunk.before, shrunk.after
    why = "no move was left to try" if shrunk.is_done else "the budget was used up"
    yield f"{shrunk.tries:,} tries, until {why}: {shrunk.factor:.1f} times fewer steps."
    yield ""
    yield from aligned([("", "before", "after"), *_figures(before, after)], right=ALL_BUT_FIRST)
    yield ""
    yield str(after.finding)
    yield f"at {after.finding.at:.3f} s, step {after.steps:,}, with seed {after.seed}"
    yield ""
    yield "Events (seconds after the first request):"
    events = after.config.all_events
    yield from (describe_event(event) for event in events)
    if not events:
        yield "  none, only client requests"
    yield from (f"  {each}" for each in _circumstances(after))


def _figures(before: Failure, after: Failure) -> Iterator[tuple[str, str, str]]:
    for name, of in (
        ("steps", lambda failure: failure.steps),
        ("replicas", lambda failure: failure.config.replicas),
        ("events", lambda failure: len(failure.config.all_events)),
        ("requests", lambda failure: failure.config.requests),
        ("virtual seconds", lambda failure: round(failure.virtual_s, 3)),
    ):
        yield name, f"{of(before):,}", f"{of(after):,}"


def _circumstances(failure: Failure) -> Iterator[str]:
    """Describe the machines and settings that differ from the defaults."""
    config = failure.config
    if config.late_start is not None:
        yield f"{config.late_start.replica} starts {config.late_start.delay:g} s late"
    if config.drops:
        yield f"{config.drops:.1%} of the messages are lost throughout"
    machines = msgspec.to_builtins(config.virtual)
    if machines:
        yield "machines: " + ", ".join(f"{name} {_shown(value)}" for name, value in machines.items())
    if config.environment:
        yield "settings: " + ", ".join(f"{name}={value}" for name, value in config.environment.items())


def _commands(out: Path, trails: Path | None) -> Iterator[str]:
    yield f"{command()} simulate --virtual {quoted(out)}    # reproduce the failure"
    if trails is not None:
        page = out.with_suffix(".html")
        yield f"{command()} audit verify {quoted(trails)}    # show the violated rule and its trail lines"
        yield f"{command()} audit summary {quoted(trails)}    # summarize the run"
        yield f"{command()} audit page {quoted(trails)} -o {quoted(page)}    # show every message in a browser"


def _shown(value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, float):
        return f"{value:g}"
    return "/".join(map(str, value)) if isinstance(value, list | tuple) else str(value) or "any"
