"""Detection of the errors and unusual events that are listed at the top of a run's summary."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from audit.reading.problems import Severity
from audit.summary.collector import IncarnationSummary, Summary

_MIDS_SHOWN: Final = 5
_LEADERS_SHOWN: Final = 6
_ENDS_EARLY_S: Final = 0.5
"""Maximum difference, in seconds, between the trail ends of replicas that were stopped together."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Anomaly:
    """One finding of a summary. `is_wrong` marks an error that no external fault (crash, partition) can explain."""

    is_wrong: bool
    sentence: str


def anomalies_of(summary: Summary) -> tuple[Anomaly, ...]:
    """Return the anomalies of a run: errors first, then events that are merely unusual."""
    if any(problem.mixes_runs for problem in summary.problems):  # comparing their replicas would blame Raft
        return (*_of_trails(summary), *(each for each in _of_replicas(summary) if each.is_wrong))
    found = [
        *_of_trails(summary),
        *_of_replicas(summary),
        *_of_losses(summary),
        *_of_elections(summary),
        *_of_requests(summary),
    ]
    found += _of_snapshots(summary)
    found += [_unusual(f"{count} x {what}.") for what, count in summary.dropped.items() if not _is_usual(what)]
    return tuple(sorted(found, key=lambda anomaly: not anomaly.is_wrong))


def _wrong(sentence: str) -> Anomaly:
    return Anomaly(is_wrong=True, sentence=sentence)


def _unusual(sentence: str) -> Anomaly:
    return Anomaly(is_wrong=False, sentence=sentence)


def _is_usual(dropped: str) -> bool:
    """Return True for drop reasons that occur in any run, because messages arrive late or out of order."""
    return dropped.startswith(("outdated", "append.", "report.", "snapshot.")) and not dropped.endswith("checksum")


def _of_trails(summary: Summary) -> Iterator[Anomaly]:
    for problem in summary.problems:
        yield Anomaly(is_wrong=problem.severity is Severity.DAMAGE, sentence=str(problem))


def _of_replicas(summary: Summary) -> Iterator[Anomaly]:
    yield from (_wrong(str(crash)) for crash in summary.crashes)
    for life in summary.lives:
        again = _next_life(summary, life)
        if life.ending.startswith("failed"):
            yield _wrong(f"{life.name} {life.ending}, at {life.ended_at:.3f} s.")
        elif again is not None:
            how = "was stopped" if life.ending == "stopped" else "was killed, or cut off,"
            yield _unusual(f"{life.name} {how} at {life.ended_at:.3f} s, and started again at {again.began_at:.3f} s.")
        elif life.ended_at < summary.ended_at - _ENDS_EARLY_S:
            yield _unusual(f"{life.name} {_early_end(life)}")


def _of_losses(summary: Summary) -> Iterator[Anomaly]:
    for loss in summary.losses:
        yield _wrong(
            f"{loss.node} acknowledged entries up to {loss.match_index}, but did not have them all, "
            f"as {loss.leader} found at {loss.at:.3f} s."
        )


def _next_life(summary: Summary, life: IncarnationSummary) -> IncarnationSummary | None:
    """Return the same replica's next incarnation (its process after a restart), or None."""
    node = life.name.partition(".")[0]
    lives = [each for each in summary.lives if each.name.partition(".")[0] == node]
    return next(iter(lives[lives.index(life) + 1 :]), None)


def _early_end(life: IncarnationSummary) -> str:
    """Describe how a replica ended whose trail stops before those of the others."""
    match life.ending:
        case "stopped":
            return f"was stopped at {life.ended_at:.3f} s, before the others."
        case "killed":
            return f"was killed at {life.ended_at:.3f} s."
        case "lost":
            return f"was abandoned at {life.ended_at:.3f} s: it was sent messages before its hello."
        case "running":
            return f"may still be running: its last record is at {life.ended_at:.3f} s."
        case _:
            return (
                f"was killed, cut off, or is still running: its trail ends at {life.ended_at:.3f} s, before the others."
            )


def _of_elections(summary: Summary) -> Iterator[Anomaly]:
    for term, names in summary.terms_with_two_leaders:
        yield _wrong(f"Term {term} had more than one leader: {', '.join(names)}.")
    if not summary.leaderships:
        yield _unusual("No leader was elected.")
    if len(summary.leaderships) > 1:
        yield _unusual(f"The leader changed: {_in_turn(summary)}.")
    if summary.terms_without_leader:
        listed = ", ".join(map(str, summary.terms_without_leader))
        yield _unusual(f"Terms without a leader: {listed}.")
    lost = Counter(campaign.node for campaign in summary.campaigns if campaign.outcome == "lost")
    if lost:
        by_node = ", ".join(f"{count} of {node}" for node, count in lost.most_common())
        yield _unusual(f"{lost.total()} campaign{_s(lost.total())} for leadership failed: {by_node}.")


def _in_turn(summary: Summary) -> str:
    """Format the leaders in chronological order, truncated to `_LEADERS_SHOWN` of them."""
    names = [f"{each.node} (term {each.term})" for each in summary.leaderships]
    more = f", and {len(names) - _LEADERS_SHOWN} more" if len(names) > _LEADERS_SHOWN else ""
    return ", then ".join(names[:_LEADERS_SHOWN]) + more


def _of_requests(summary: Summary) -> Iterator[Anomaly]:
    for reason, count in summary.fails.items():
        yield _unusual(f"{count} request{_s(count)} answered fail: {reason}.")
    running = {life.name for life in summary.lives if life.ending == "running"}
    for name, node in summary.requests.items():
        if node.open:
            shown = ", ".join(sorted(node.open)[:_MIDS_SHOWN]) + (", …" if len(node.open) > _MIDS_SHOWN else "")
            how = "not answered yet" if name in running else "never answered"
            yield _unusual(f"{len(node.open)} request{_s(len(node.open))} at {name} {how}: {shown}.")


def _of_snapshots(summary: Summary) -> Iterator[Anomaly]:
    sent = sum((node.sent for node in summary.snapshots.values()), Counter[str]())
    if sent:
        to_peers = ", ".join(f"{count} to {peer}" for peer, count in sorted(sent.items()))
        yield _unusual(f"{sent.total()} snapshot{_s(sent.total())} sent to lagging followers: {to_peers}.")


def _s(count: int) -> str:
    return "" if count == 1 else "s"
