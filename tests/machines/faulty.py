"""A machine with a request for each mistake."""

import random
import time
from collections import Counter
from dataclasses import dataclass, field

SEEN = []


@dataclass
class Notes:
    texts: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)
    counts: dict[str, dict[str, int]] = field(default_factory=dict)
    total: float | None = None


@dataclass(frozen=True)
class Note:
    text: str

    def apply(self, notes: Notes) -> int:
        notes.texts.append(self.text)
        return len(notes.texts)


@dataclass(frozen=True)
class Make:
    mistake: str

    def apply(self, notes: Notes) -> int:
        return MISTAKES[self.mistake](notes) or 0


@dataclass(frozen=True)
class Ask:
    mistake: str

    def query(self, notes: Notes) -> int:
        return MISTAKES[self.mistake](notes) or 0


@dataclass(frozen=True)
class Stamp:
    at: int = field(default_factory=time.time_ns)
    loaded_at: int = time.time_ns()

    def apply(self, notes: Notes) -> None:
        notes.texts.append(str(self.at - self.loaded_at))


MISTAKES = {
    "clock": lambda notes: notes.texts.append(str(time.time())),
    "clock in the result": lambda _: time.time_ns(),
    "random": lambda notes: notes.texts.append(str(random.randrange(10))),
    "set": lambda notes: notes.others.extend({"ann", "bob"}),
    "global": lambda _: SEEN.append(1) or len(SEEN),
    "attribute": lambda notes: setattr(notes, "cache", 1),
    "write": lambda notes: notes.texts.append("read"),
    "inf": lambda notes: setattr(notes, "total", 1e308 * 10),
    "int": lambda notes: setattr(notes, "total", 1),
    "Counter": lambda notes: notes.counts.update(words=Counter("ab")),
    "shared": lambda notes: setattr(notes, "others", notes.texts),
    "tuple": lambda notes: setattr(notes, "others", ("a",)),
    "annotation": lambda notes: notes.texts.append(1),
    "surrogate": lambda notes: notes.texts.append("\udc80"),
    "KeyError": lambda notes: notes.counts["nobody"],
    "late refusal": lambda notes: notes.texts.append("half") or notes.texts.index("absent"),
    "result": lambda _: "text",
}
