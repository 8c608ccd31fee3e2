"""Lessons: scripts whose comments explain their commands, and the reader's place in one."""

from collections.abc import Iterable, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Final, Literal, TypeAlias

from simulator.manual.cluster import Cluster
from simulator.play.language import COMMANDS, NOT_IN_HISTORY, name_of, parse
from simulator.play.session import Session
from simulator.virtual.stepped.cluster import SteppedCluster

LESSONS: Final = {
    name: Path(__file__).with_name("lessons") / f"{name}.txt"
    for name in ("election", "minority", "repair", "figure-8", "split-vote", "pre-vote")
}
_Outcome: TypeAlias = Literal["done", "missed", "refused"]
"""A missed command was executed, but has not had its effect."""
_GRADUAL: Final = ("partition", "kill", "pause")
"""The commands that take no time, and that a reader can therefore make node by node."""


def is_comment(line: str) -> bool:
    """Return True if a line of a script has no command."""
    return not line or line.startswith("#")


class Lesson:
    """The lines of a lesson, and the position of its next command, which follows the history of a session."""

    def __init__(self, lines: Iterable[str], session: Session) -> None:
        self.lines: Final = [line.strip() for line in lines]
        self.position = self._command_from(0)
        self.outcomes: dict[int, _Outcome] = {}
        """The outcome of each command that was tried and not taken back, by its position."""
        self._session: Final = session
        self._taken: Final[dict[int, int]] = {}
        """The position of each command that is in the session's history, by its place there."""

    @property
    def offered(self) -> str:
        """The next command; empty at the end."""
        return self._line(self.position)

    @property
    def has_strayed(self) -> bool:
        """True while the history has a command that is no part of the lesson's, so that its comments may be false."""
        return len(self._session.history) > len(self._taken) and self._nodes_left() is None

    def adopt(self, line: str, *, ignores_waiting: bool = False) -> str:
        """Return the lesson's next change if `line` means the same, as `kill 0` can mean `kill leader`; else `line`.

        So does a line that completes it, as `kill 4` after `kill 3` completes `kill 3 4`. The earlier parts are undone.
        """
        if name_of(line) == "drop":
            self._bring_forward(line)
        awaited, cluster = self._line(self._next_change()), self._session.cluster
        if not (awaited and name_of(line)):
            return line
        if self._nodes_left(line) == set():
            while len(self._session.history) > len(self._taken):
                Session.execute(self._session, "undo")  # no command of the reader, so the view does not list it
            return awaited
        is_equal = _meaning(line, cluster) == _meaning(awaited, cluster)
        return awaited if is_equal and (ignores_waiting or parse(line)[2] == parse(awaited)[2]) else line

    def _bring_forward(self, drop: str) -> None:
        """Make `drop` the next change, if only drops on other links come before it: their order does not matter."""
        cluster, first = self._session.cluster, self._next_change()
        ahead = [
            _meaning(each, cluster) for each in takewhile(lambda each: name_of(each) == "drop", self.lines[first:])
        ]
        wanted = _meaning(drop, cluster)
        place = next((at for at, each in enumerate(ahead) if each[1] == wanted[1]), 0)
        if place and ahead[place] == wanted:
            self._session.script = script = list(self._session.script)  # the captions follow its order
            for lines in filter(None, (self.lines, script)):
                lines.insert(first, lines.pop(first + place))

    def _nodes_left(self, *further: str) -> set[str] | None:
        """Return the nodes of the next change that the reader's own commands lack; None if they are no part of it."""
        awaited, cluster, count = self._line(self._next_change()), self._session.cluster, len(self._taken)
        own, name = self._session.history[count:], name_of(awaited)
        is_last = bool(own) and all(place < count for place in self._taken) and isinstance(cluster, SteppedCluster)
        if not (is_last and name in _GRADUAL and all(name_of(each) == name for each in (*own, *further))):
            return None
        named, wanted = _nodes_of([*own, *further], cluster), _nodes_of([awaited], cluster)
        return wanted - named if named <= wanted else None

    def follow(self, line: str, *, is_refused: bool) -> None:
        """Note that the session has executed or refused `line`."""
        name, size = name_of(line), len(self._session.history)
        at = self.position if line == self.offered else self._next_change()
        is_step = bool(line) and line == self._line(at)
        if is_refused:
            can_recover = self.has_strayed and isinstance(self._session.cluster, SteppedCluster)
            if is_step and (name in NOT_IN_HISTORY or not can_recover):  # else it will work after an `undo`
                self._pass(at, "refused")
        elif name == "undo":
            undone = self._taken.pop(size, None)
            if undone is not None and is_step:
                self._pass(at, "done")
            elif undone is not None:
                self._go_back(undone)
        elif is_step:
            if name not in NOT_IN_HISTORY:
                self._taken[size - 1] = at
            self._pass(at, "missed" if self._session.has_missed else "done")

    def _pass(self, at: int, outcome: _Outcome) -> None:
        self.outcomes[at] = outcome
        self.position = self._command_from(at + 1)

    def _go_back(self, at: int) -> None:
        self.outcomes = {each: outcome for each, outcome in self.outcomes.items() if each < at}
        self.position = at

    def _line(self, at: int) -> str:
        return "".join(self.lines[at : at + 1])

    def _command_from(self, start: int) -> int:
        return next((at for at in range(start, len(self.lines)) if not is_comment(self.lines[at])), len(self.lines))

    def _next_change(self) -> int:
        """Return the position of the next command that changes the cluster. The reader may skip those before it."""
        ahead = range(self.position, len(self.lines))
        return next((at for at in ahead if name_of(self.lines[at]) not in NOT_IN_HISTORY), len(self.lines))


def _nodes_of(lines: Sequence[str], cluster: Cluster) -> set[str]:
    """Return the nodes that commands of one kind affect together. A partition replaces the one before it."""
    effective = lines[-1:] if name_of(lines[-1]) == "partition" else lines
    return {node for line in effective for node in _meaning(line, cluster)[1]}


def _meaning(line: str, cluster: Cluster) -> tuple[str, list[str], list[str]]:
    """Return a valid line's command, its nodes by their IDs, and its other arguments."""
    name, words, _ = parse(line)
    syntax, leaders = COMMANDS[name], cluster.leaders()
    names = {"leader": leaders[0]} if len(leaders) == 1 and leaders[0] in cluster.running() else {}

    def ids(nodes: Iterable[str]) -> list[str]:
        return [names.get(each, each and each.zfill(4)) for each in (each.lower().rstrip(",") for each in nodes)]

    if "NODE..." in syntax.arguments:
        return name, sorted(ids(words)), []
    if name in {"put", "get", "cas"}:
        return name, ids(words[syntax.least :] or ["leader"]), words[: syntax.least]
    return (name, ids(words[:2]), words[2:]) if name == "drop" else (name, [], words)
