"""The timed lines that a command prints."""

from dataclasses import dataclass
from itertools import takewhile
from typing import Final

_TOGETHER_S: Final = 0.001
"""Maximum seconds between equal events of several nodes that share a line: less than a message takes."""


@dataclass(slots=True)
class _Line:
    at: float
    nodes: list[str]
    text: str

    def __str__(self) -> str:
        return f"{self.at:8.3f}  " + f"{', '.join(sorted(self.nodes))} {self.text}".lstrip()


class Transcript:
    """Collects a command's events. Unless messages are shown, equal events of nodes share a line or are left out."""

    def __init__(self) -> None:
        self._lines: list[_Line] = []
        self._said: set[tuple[str, str]] = set()
        self.shows_messages = self.shows_actors = False
        self.omits_repeats = False
        """True while a client retries, so that the same request and the same redirect are shown once."""
        self.messages = 0
        """The number of messages shown as delivered."""
        self.awaited = ""
        """Text to look for, in lower case; cleared by the first event that contains it."""

    def add(self, at: float, text: str, node: str = "") -> None:
        """Add an event, whose subject is `node` if one is given."""
        if self.awaited in f"{node} {text}".lower():
            self.awaited = ""
        if self.omits_repeats and not node and any(line.text == text for line in self._lines):
            return
        if node and not self.shows_messages:
            if (node, text) in self._said:
                return
            self._said.add((node, text))
            for line in reversed(self._lines):
                if node in line.nodes or at - line.at > _TOGETHER_S:
                    break
                if line.text == text:
                    line.nodes.append(node)
                    return
        self._lines.append(_Line(at, [node] if node else [], text))

    def message(self, at: float, text: str) -> None:
        """Add a delivered message."""
        self.messages += 1
        self.add(at, text)

    def take(self) -> list[str]:
        """Return the lines, and start afresh."""
        lines, self._lines, self._said = self.lines(), [], set()
        self.shows_messages = self.shows_actors = self.omits_repeats = False
        self.messages, self.awaited = 0, ""
        return lines

    def lines(self) -> list[str]:
        """Return the lines so far."""
        return list(map(str, self._lines))

    def growing(self, now: float) -> list[str]:
        """Return the last lines, to which more nodes may still be added."""
        return [*map(str, takewhile(lambda line: now - line.at <= _TOGETHER_S, reversed(self._lines)))][::-1]

    def __len__(self) -> int:
        return len(self._lines)
