"""Finds the state of an archive that `--until` means, or refuses with the cause and the nearest possible states."""

from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import NamedTuple

from server.backup.format import BackupError
from typed_raft.archive.catalog import Catalog, Chain
from typed_raft.archive.timeline import Timeline, describe_step
from typed_raft.archive.times import AtIndex, AtTime, Target, time_text


class Found(NamedTuple):
    """A state, and the chain that has it."""

    chain: Chain
    last_index: int


def find_state(catalog: Catalog, target: Target | None) -> Found:
    """Return the state at `target`, or the newest one. Raises BackupError unless it is exactly one state."""
    if target is None:
        return _newest(catalog)
    found = _at_index(catalog, target) if isinstance(target, AtIndex) else _at_time(catalog, target)
    if found is None:
        advice = _nearest(catalog.ranges(), target) + _unix_time_hint(target)
        raise _refusal(catalog, f"does not have the state at {target}.{advice}")
    return found


def _newest(catalog: Catalog) -> Found:
    """Return the newest state, unless the archive shows that there may be a later one which it cannot restore."""
    ranges = catalog.ranges()
    if not ranges:
        raise _refusal(catalog, "has no complete base backup.")
    if catalog.is_mixed:
        ends = "; ".join(dict.fromkeys(f"{_end(each)} (cluster {each.origin.cluster[:8]})" for each in ranges[::-1]))
        raise _refusal(catalog, f"mixes several archives, so its newest state is unknown. Its ranges end at {ends}.")
    newest = ranges[-1]
    has_later_log = any(each.head.end.index > newest.last_index for each in catalog.segments)
    if has_later_log or any(problem.number > newest.number for problem in catalog.problems):
        cause = "" if catalog.problems else ": no base backup has been completed since the last gap"
        raise _refusal(catalog, f"does not have the newest state{cause}. The latest possible is {_end(newest)}.")
    return Found(newest, newest.last_index)


def _end(chain: Chain) -> str:
    times = chain.times
    return f"--until {chain.last_index}{'' if times is None else f', as of {time_text(times[1])}'}"


def _at_index(catalog: Catalog, target: AtIndex) -> Found | None:
    chains = [each for each in catalog.ranges() if each.bases_for(target.index)]
    if len({each.origin for each in chains}) > 1:
        raise _refusal(catalog, f"mixes several archives that have {target}. Give a time instead.")
    return Found(chains[-1], target.index) if chains else None


def _at_time(catalog: Catalog, target: AtTime) -> Found | None:
    unix_ms, states, is_repeated = target.unix_ms, list[tuple[Found, Timeline]](), False
    timelines: list[Timeline] = []
    for chains in catalog.logs:
        log = [each.timeline(is_thorough=True) for each in chains]
        here = [
            (Found(chain, index), timeline)
            for chain, timeline in zip(chains, log, strict=True)
            for index in timeline.indexes_at(unix_ms, log)
        ]
        is_repeated |= bool(here) and _may_be_outside(log, unix_ms)
        states += here
        timelines += log
    causes = " ".join(_steps_across(timelines, unix_ms, {each.last_index for each, _ in states[1:]}))
    if not states:
        if causes:
            raise _refusal(catalog, f"does not have the state at {target}, which the clock never showed. {causes}")
        return None
    meanings = dict.fromkeys((each.chain.origin.cluster, each.last_index) for each, _ in states)
    if is_repeated or len(meanings) > 1:
        options = [f"--until {index}" for _, index in meanings] + ["a moment that is not archived"] * is_repeated
        cause = causes or ("It mixes several archives." if catalog.is_mixed else "The clock was set back in a gap.")
        if is_repeated and (ranges := catalog.ranges()):
            cause += f" The latest possible is {_end(ranges[-1])}."
        raise _refusal(catalog, f"has no single state at {target}: it could mean {' or '.join(options)}. {cause}")
    for found, timeline in states:
        if found.chain.bases_for(found.last_index) and (timeline.steps or found.chain.bases[0].unix_ms <= unix_ms):
            return found
    return None


def _may_be_outside(log: list[Timeline], unix_ms: int) -> bool:
    """Return True if the clock may show this time in a gap, or after the archive's end."""
    return log[-1].end_ms < unix_ms or any(old.end_ms < unix_ms < new.start_ms for old, new in pairwise(log))


def _steps_across(timelines: list[Timeline], unix_ms: int, indexes: set[int]) -> Iterator[str]:
    """Describe the steps that passed this time, and a step back that follows a skipping one or one of `indexes`."""
    was_skipped = False
    for step in (step for each in timelines for step in each.steps):
        is_skipped = step.from_ms < unix_ms < step.to_ms
        is_correction = step.to_ms < step.from_ms and (was_skipped or step.index in indexes)
        if is_skipped or is_correction or step.to_ms <= unix_ms <= step.from_ms:
            yield describe_step(step)
        was_skipped = is_skipped


def _refusal(catalog: Catalog, predicate: str) -> BackupError:
    sentence = f"{catalog.store.describe()} {predicate}"
    return BackupError("\n".join((*(problem.text for problem in catalog.problems), sentence)))


def _nearest(ranges: list[Chain], target: Target) -> str:
    """Return a sentence with the possible targets before and after one that is in no range."""
    if isinstance(target, AtIndex):
        wanted, ends = target.index, [end for each in ranges for end in (each.first_index, each.last_index)]
    else:
        wanted, ends = target.unix_ms, [end for each in ranges for end in each.times or ()]
    before = max((end for end in ends if end < wanted), default=None)
    after = min((end for end in ends if end > wanted), default=None)
    show: Callable[[int], str] = str if isinstance(target, AtIndex) else time_text
    nearest = [f"--until {show(end)}" for end in (before, after) if end is not None]
    if len(nearest) > 1:
        return f" That is in a gap; the nearest possible are {' and '.join(nearest)}."
    if nearest:
        return f" The {'latest' if after is None else 'earliest'} possible is {nearest[0]}."
    return f" The latest possible is --until {ranges[-1].last_index}." if ranges else " It has no complete base backup."


def _unix_time_hint(target: Target) -> str:
    """Return a sentence for an index that has as many digits as a Unix time in seconds or milliseconds."""
    if isinstance(target, AtIndex) and len(str(target.index)) in {10, 13}:
        return f" If you meant a Unix time, use --until @{target.index}."
    return ""
