"""Rendering of a run's summary as text: errors first, then one section for each topic."""

import re
import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from audit.summary.anomalies import anomalies_of
from audit.summary.collector import IncarnationSummary, Summary
from audit.summary.lanes import lanes_of
from audit.summary.membership import lines_of
from audit.summary.network import NetworkSummary
from audit.summary.network_text import first_sections, last_sections, network_only_sections
from audit.summary.roles import Campaign
from audit.summary.table import Row, latency_line, table
from audit.timeline.text import Painter, one_line

_CAMPAIGNS_SHOWN: Final = 30
_ENDINGS: Final = {"cut off": "its trail ends", "running": "still running?"}
_THIRD_PARTY_ENDINGS: Final = {**_ENDINGS, "stopped": "run ended"}
_RED: Final = 31
_BOLD: Final = 1
_HANGING: Final = 9
"""Minimum indentation of a continuation line."""
_MARGIN: Final = re.compile(r" *(-?\d+\.\d{3}( s)?  )?")
"""The indentation and timestamp of a line, which its continuation lines leave blank."""


def text_of(
    summary: Summary, *, width: int, painter: Painter, folds: bool = False, seen: NetworkSummary | None = None
) -> str:
    """Render the summary for `width` columns. With `folds`, long sentences are wrapped; tables never are.

    `seen` is what the simulator observed on the network. Its sections come before and after those from the replicas'
    trails, or replace them if the replicas wrote no trails.
    """
    return "\n".join(_lines(summary, seen, width, painter, folds=folds)) + "\n"


def _lines(
    summary: Summary, seen: NetworkSummary | None, width: int, painter: Painter, *, folds: bool
) -> Iterator[str]:
    records = sum(life.records for life in summary.lives)
    kind = "trail" if seen is None or not seen.is_alone else "replica"
    trails = f"{len(summary.lives)} {kind}{'' if len(summary.lives) == 1 else 's'}"
    head = f"{summary.directory}: {summary.duration_s:.1f} s, {trails}, {records:,} record{'' if records == 1 else 's'}"
    if seen is not None and seen.is_alone and seen.program:
        head += one_line(f"; {seen.scenario}, seed {seen.seed}, of {seen.program}")
    yield from _folded(head, width) if folds else [head]
    for title, lines in _sections(summary, seen, width, painter):
        yield ""
        yield painter.painted(title, _BOLD)
        for line in lines:
            indented = f"  {line}".rstrip()
            yield from _folded(indented, width) if folds and not isinstance(line, Row) else [indented]


def _sections(
    summary: Summary, seen: NetworkSummary | None, width: int, painter: Painter
) -> Iterator[tuple[str, Iterable[str]]]:
    if seen is not None:
        yield from first_sections(seen, painter)
    yield "Anomalies", _anomalies(summary, painter)
    yield "Roles and terms", lanes_of(summary, width - 2)
    yield "Leaders", _leaders(summary, _ENDINGS if seen is None or not seen.is_alone else _THIRD_PARTY_ENDINGS)
    if summary.memberships:
        yield "Members", lines_of(summary.memberships)
    if seen is not None and seen.is_alone:
        yield from network_only_sections(seen)
        return
    yield from (
        ("Elections", _elections(summary)),
        ("Applied entries", _progress(summary)),
        ("Snapshots", _snapshots(summary)),
        ("Client requests", _requests(summary)),
        ("Messages between replicas", _messages(summary)),
        ("Rejected or dropped on arrival", _dropped(summary)),
        ("Records", _records(summary)),
    )
    if seen is not None:
        yield from last_sections(seen)


def _folded(line: str, width: int) -> list[str]:
    margin = _MARGIN.match(line)
    assert margin is not None
    indent = min(max(margin.end(), _HANGING), width // 2)
    return textwrap.wrap(line, width, subsequent_indent=" " * indent, break_on_hyphens=False) or [""]


def _anomalies(summary: Summary, painter: Painter) -> Iterator[str]:
    found = anomalies_of(summary)
    if not found:
        yield "none"
    for anomaly in found:
        sentence = one_line(anomaly.sentence)
        yield painter.painted(f"WRONG  {sentence}", _RED) if anomaly.is_wrong else f"-      {sentence}"


def _leaders(summary: Summary, endings: Mapping[str, str]) -> Iterator[str]:
    if not summary.leaderships:
        yield "none"
    digits = max([4, *(len(str(each.term)) for each in summary.leaderships)])
    for each in summary.leaderships:
        life = next(life for life in summary.lives if life.name == each.node)
        if each.ended_at is None:
            ends, why = life.ended_at, endings.get(life.ending, life.ending)
        else:
            ends, why = each.ended_at, _step_down(each.ending)
        yield f"term {each.term:<{digits}} {each.node:<6} from {each.began_at:9.3f} s to {ends:9.3f} s: {why}"


def _step_down(reason: str) -> str:
    """Word the end of a leadership. For a third-party replica, `reason` quotes the `leader` field of its messages."""
    match reason.split():
        case ["it", "names", "nobody"]:
            return "stepped down"
        case ["it", "names", "itself"]:
            return "elected again"
        case ["it", "names", successor]:
            return f"stepped down for {one_line(successor)}"
        case _:
            return reason


def _elections(summary: Summary) -> Iterator[str]:
    if not summary.campaigns:
        yield "none"
    for campaign in summary.campaigns[:_CAMPAIGNS_SHOWN]:
        yield from _campaign(campaign)
    if len(summary.campaigns) > _CAMPAIGNS_SHOWN:
        yield f"and {len(summary.campaigns) - _CAMPAIGNS_SHOWN} more"


def _campaign(campaign: Campaign) -> Iterator[str]:
    took = "" if campaign.took_ms is None else f" after {campaign.took_ms:.1f} ms"
    ending = {"won": f"elected{took}", "lost": f'gave up{took}, reporting "{campaign.ending}"', "open": "not decided"}
    stage = "" if campaign.voted or campaign.outcome == "won" else " (pre-vote)"
    yield (
        f"{campaign.began_at:9.3f} s  {campaign.node} for term {campaign.term}{stage}, "
        f"{campaign.why}: {ending[campaign.outcome]}"
    )
    if campaign.pre_votes:
        yield f"             pre-votes of {_listed(campaign.pre_votes)}"
    if campaign.votes:
        yield f"             votes of {_listed(campaign.votes)}"
    if campaign.against:
        yield f"             against: {_against(campaign)}"


def _against(campaign: Campaign) -> str:
    by_reason: dict[str, list[str]] = {}
    for voter, reason in campaign.against.items():
        by_reason.setdefault(reason, []).append(voter)
    return "; ".join(f"{_listed(voters)} ({reason})" for reason, voters in by_reason.items())


def _listed(names: Iterable[str]) -> str:
    return ", ".join(sorted(names))


def _progress(summary: Summary) -> Iterator[str]:
    rows = [["at", *(f"{at:.1f} s" for at in summary.progress.times)]]
    rows += [[name, *map(str, applied)] for name, applied in summary.progress.applied.items()]
    yield from table(rows)
    if summary.commit_rate is not None:
        yield f"{summary.commit_rate:.1f} entries per second between the first commit and the last"


def _snapshots(summary: Summary) -> Iterator[str]:
    if not summary.snapshots:
        yield "none"
        return
    rows = [
        ["replica", "taken", "up to", "log from", "held back", "sent", "chunks resent", "installed", "chunks refused"]
    ]
    for name, node in sorted(summary.snapshots.items()):
        first = "?" if node.first is None else str(node.first)
        counts = (node.held_back, node.sent.total(), node.parts_again, node.installed, node.refused.total())
        rows.append([name, str(node.taken), str(node.last_included), first, *map(str, counts)])
    yield from table(rows)


def _requests(summary: Summary) -> Iterator[str]:
    if not summary.requests:
        yield "none"
        return
    is_full = any(node.taken for node in summary.requests.values())
    rows = [["replica", "received", "ok", "redirect", "fail", "held", "unanswered"]]
    for name, node in sorted(summary.requests.items()):
        counts = [node.answers["ok"], node.answers["redirect"], node.answers["fail"], node.held]
        taken, still_open = (str(node.taken), str(len(node.open))) if is_full else ("?", "?")
        rows.append([name, taken, *map(str, counts), still_open])
    yield from table(rows)
    if not is_full:
        yield "Messages were not recorded (level events): received requests and latencies are unknown."
    for kind, latency in sorted(summary.latencies.items()):
        yield latency_line(kind, latency, "at the replica")


def _messages(summary: Summary) -> Iterator[str]:
    if not summary.messages:
        yield "none" if all(life.level == "full" for life in summary.lives) else "not recorded (level events)"
        return
    counts = [(each.sent, each.received, each.lost, each.unrecorded, each.repeated) for each in summary.messages]
    rows = [[each.type, *map(str, row)] for each, row in zip(summary.messages, counts, strict=True)]
    totals = ["all", *(str(sum(column)) for column in zip(*counts, strict=True))]
    yield from table([["type", "sent", "received", "lost", "receiver not recorded", "duplicated"], *rows, totals])


def _dropped(summary: Summary) -> Iterator[str]:
    if not summary.dropped:
        yield "nothing"
    for what, count in summary.dropped.items():
        yield f"{count:6}  {what}"


def _records(summary: Summary) -> Iterator[str]:
    actors = Counter(actor.partition("/")[0] for life in summary.lives for actor in life.by_actor)
    rows = [["replica", "level", "records", "MB", *actors]]
    rows += [_records_of(life, tuple(actors)) for life in summary.lives]
    yield from table(rows)


def _records_of(life: IncarnationSummary, actors: Sequence[str]) -> list[str]:
    counts: Counter[str] = Counter()
    for actor, count in life.by_actor.items():
        counts[actor.partition("/")[0]] += count
    size_mb = f"{life.size_bytes / 1e6:.2f}"
    return [life.name, life.level, f"{life.records:,}", size_mb, *(str(counts[actor]) for actor in actors)]
