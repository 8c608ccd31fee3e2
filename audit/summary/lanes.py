"""Text chart of Raft roles over time, with one line for each replica."""

from collections.abc import Iterator
from typing import Final

from audit.summary.collector import IncarnationSummary, Summary
from audit.summary.roles import RoleChange

LEGEND: Final = (
    "· follower",
    "p pre-candidate",
    "c candidate",
    "━ leader (number: term)",
    "x trail ends early",
)
_SIGNS: Final = {"follower": "·", "pre_candidate": "p", "candidate": "c", "leader": "━"}
_RANKS: Final = {" ": 0, "·": 1, "p": 2, "c": 3, "━": 4}
_WIDTH_MIN: Final = 20
_TICKS: Final = 5
_BETWEEN: Final = "   "


class _Scale:
    """Linear mapping from run time to the columns of the chart."""

    def __init__(self, summary: Summary, columns: int) -> None:
        self.columns: Final = columns
        self.begin_s: Final = summary.began_at
        self.duration_s: Final = summary.duration_s

    def column(self, at: float) -> int:
        """Return the chart column for the time `at`, in seconds."""
        share = (at - self.begin_s) / self.duration_s if self.duration_s > 0 else 0.0
        return min(int(share * self.columns), self.columns - 1)


def lanes_of(summary: Summary, width: int) -> Iterator[str]:
    """Yield the role chart, its time axis and its legend, at most `width` columns wide."""
    margin = max(map(len, summary.names)) + 2
    columns = max(width - margin, _WIDTH_MIN)
    for life in summary.lives:
        yield f"{life.name:<{margin}}{_lane(life, summary.turns.get(life.name, []), _Scale(summary, columns))}"
    yield " " * margin + _axis(_Scale(summary, columns))
    yield from (" " * margin + line for line in _legend(columns))


def _legend(columns: int) -> Iterator[str]:
    """Yield the legend of the chart's symbols, wrapped to `columns`."""
    line = LEGEND[0]
    for sign in LEGEND[1:]:
        if len(line) + len(_BETWEEN) + len(sign) > columns:
            yield line
            line = sign
        else:
            line += _BETWEEN + sign
    yield line


def _lane(life: IncarnationSummary, turns: list[RoleChange], scale: _Scale) -> str:
    """Render one replica's line of the role chart, with the term number at each point where it becomes leader.

    If it had several roles within one column, the one closest to leader is shown. A term that does not fit is left out,
    because a part of its digits would read as another term.
    """
    lane = [" "] * scale.columns
    begins = [RoleChange(at=life.began_at, role="follower", term=0), *turns]
    ends = [turn.at for turn in turns] + [life.ended_at]
    for turn, end in zip(begins, ends, strict=True):
        sign = _SIGNS.get(turn.role, "?")
        for column in range(scale.column(turn.at), scale.column(end) + 1):
            if _RANKS.get(sign, 0) > _RANKS.get(lane[column], 0):
                lane[column] = sign
    last = scale.column(life.ended_at)
    free_until = last + 1
    for turn in reversed(turns):
        column, term = scale.column(turn.at), str(turn.term)
        if turn.role == "leader" and column + len(term) <= free_until:
            _write(lane, column, term)
            free_until = column
    if last + 1 < scale.columns and life.ending != "running":
        lane[last + 1] = "x"
    return "".join(lane).rstrip()


def _write(lane: list[str], column: int, text: str) -> None:
    for place, sign in enumerate(text, column):
        if place < len(lane):
            lane[place] = sign


def _axis(scale: _Scale) -> str:
    """Render the time axis. Labels start at their column, except the last, which ends at the right edge."""
    columns = scale.columns
    axis = [" "] * columns
    last = f"{scale.begin_s + scale.duration_s:.1f} s"
    for tick in range(_TICKS):
        column, time = columns * tick // _TICKS, f"{scale.begin_s + scale.duration_s * tick / _TICKS:.1f}"
        if column + len(time) < columns - len(last):
            _write(axis, column, time)
    _write(axis, columns - len(last), last)
    return "".join(axis).rstrip()
