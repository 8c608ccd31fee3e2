"""The captions of the page: the sentences that `play` prints, from the records of any run of this project's nodes."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from audit.decoding.contents import content_of
from audit.reading.records import Event, Located, Opened, Record, Took
from audit.reading.times import Incarnation
from audit.timeline.sentences import Narration, Weight, log_sentences
from messages.consensus import Restored
from messages.entry import Entry
from messages.log_store import Append, Truncate

_SHORT_RUN: Final = 40
"""The most appends and commits of a node in a run whose story has all of them."""


class Caption(NamedTuple):
    """A sentence about the record at `position`, whose node is its subject."""

    position: int
    text: str
    weight: Weight


def captions(located: Sequence[Located], whose: Sequence[Incarnation]) -> list[Caption]:
    """Return the captions in causal order. `whose` has the process of each record."""
    changes = defaultdict[str, int](int)
    for each in located:
        changes[each.record.node] += _is_change(each.record)
    is_short = max(changes.values(), default=0) <= _SHORT_RUN
    processes = defaultdict[Incarnation, _Process](lambda: _Process(is_short=is_short))
    return [
        Caption(position, text, weight)
        for position, (each, who) in enumerate(zip(located, whose, strict=True))
        for text, weight in processes[who].describe(each.record)
    ]


def _is_change(record: Record) -> bool:
    if isinstance(record, Event):
        return record.event == "entry.committed"
    return isinstance(record, Took) and record.type == "Append"


class _Process:
    """The state from which the records of one process are described. Only in a short run does that include the log."""

    def __init__(self, *, is_short: bool) -> None:
        self._is_short: Final = is_short
        self._narration: Final = Narration()
        self._log: dict[int, Entry] = {}
        self._new_until = float("-inf")

    def describe(self, record: Record) -> Iterator[tuple[str, Weight]]:
        match record:
            case Opened(part=1):
                self._new_until = record.at + record.settings.get("election_timeout_min_ms", 0) / 1000
            case Event() if record.actor != "node":  # the roles of other programs are only inferred
                event = {**record.fields, "event": record.event}
                if (said := self._narration.describe(event, is_new=record.at < self._new_until)) is not None:
                    yield (
                        said.text,
                        Weight.DETAIL if said.weight is Weight.ENTRY and not self._is_short else said.weight,
                    )
            case Took(type="Append" | "Truncate" | "Restored") if self._is_short:
                yield from ((text, Weight.ENTRY) for text in self._change_log(content_of(record)))
            case _:
                pass

    def _change_log(self, message: object) -> Iterator[str]:
        if isinstance(message, Restored):
            self._log = dict(enumerate(message.entries, message.first))
        elif isinstance(message, Append | Truncate):
            yield from log_sentences(message, self._log)
            self._log = {at: each for at, each in self._log.items() if at <= message.after}
            if isinstance(message, Append):
                self._log.update(enumerate(message.entries, message.after + 1))
