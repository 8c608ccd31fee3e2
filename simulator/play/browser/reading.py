"""A lesson as the page shows it: one part at a time, each with a text and the commands that follow it."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Final

from simulator.play.browser.picture import Data
from simulator.play.language import name_of
from simulator.play.lesson import Lesson
from simulator.play.session import Session

_SEQUEL: Final = re.compile(r"The next lesson is: typed-raft play (\S+)")
_TITLE: Final = re.compile(r"(Lesson \d[^(]*)(?:\((.*)\))?", re.DOTALL)
_EXERCISE: Final = "Your turn:"


@dataclass(slots=True)
class _Part:
    """Comments, and the positions of the commands after them."""

    comments: list[str] = field(default_factory=list)
    commands: list[int] = field(default_factory=list)

    def paragraphs(self) -> list[str]:
        text = _SEQUEL.sub("", "\n".join(self.comments))
        return [" ".join(each.split()) for each in text.split("\n\n") if each.strip()]


class Reading(Lesson):
    """A lesson without the commands named in `left_out`, and the part of it that is shown.

    A part stays after its last command until the reader goes on, so that its text matches the picture.
    """

    def __init__(self, name: str, lines: Sequence[str], session: Session, left_out: Collection[str]) -> None:
        super().__init__(("" if name_of(line) in left_out else line for line in lines), session)
        self.name: Final = name
        self.sequel: Final = "".join(_SEQUEL.findall("\n".join(lines))[-1:])
        self._parts: Final = _divide(lines, left_out)
        self._shown = 0
        self._has_seen_end = len(self._parts) == 1

    @property
    def is_at_command(self) -> bool:
        """True if the next command belongs to the part that is shown."""
        return any(self.position in part.commands for part in self._parts[self._shown : self._shown + 1])

    @property
    def is_at_end(self) -> bool:
        """True if neither a command nor a part is left."""
        return not self.offered and self._shown >= len(self._parts) - 1

    def turn(self) -> None:
        """Show the next part."""
        self._show(self._shown + 1)

    def follow(self, line: str, *, is_refused: bool) -> None:
        """Show the part of the lesson's command that `line` has run or taken back."""
        before = self.position
        super().follow(line, is_refused=is_refused)
        if self.position != before:
            moved = max(self.outcomes) if self.position > before else self.position
            self._show(next(at for at, part in enumerate(self._parts) if moved in part.commands))

    def _show(self, part: int) -> None:
        self._shown = part
        self._has_seen_end |= part == len(self._parts) - 1

    def panel(self) -> Data | None:
        """Return what the page draws. The exercise stays once it was shown, because it may ask for `undo`."""
        if not self._parts:
            return None
        part = self._parts[self._shown]
        exercise = [each for each in self._parts[-1].paragraphs() if _EXERCISE in each and self._has_seen_end]
        text = [each for each in part.paragraphs() if each not in exercise]
        title = _TITLE.fullmatch("".join(self._parts[0].paragraphs()[:1]))
        if title and not self._shown:
            text[:1] = filter(None, [title[2]])
        marks = {self.position: "offered"} | self.outcomes
        return {
            "title": title[1].strip() if title else self.name,
            "part": f"{self._shown + 1}/{len(self._parts)}",
            "text": text,
            "exercise": exercise,
            "commands": [(self.lines[at], marks.get(at, "")) for at in part.commands],
            "strayed": self.has_strayed,
        }


def _divide(lines: Sequence[str], left_out: Collection[str]) -> list[_Part]:
    """Return the parts of a lesson. A command that is left out still ends its part, whose text is about that moment."""
    parts, has_ended = [_Part()], False
    for at, line in enumerate(map(str.strip, lines)):
        if line and not line.startswith("#"):
            parts[-1].commands += [at] * (name_of(line) not in left_out)
            has_ended = True
        elif line and has_ended:
            parts.append(_Part([line[1:].strip()]))
            has_ended = False
        else:
            parts[-1].comments.append(line[1:].strip())
    return [part for part in parts if part.commands or part.paragraphs()]
