"""The crashes of a user's machine, from the events `machine.failed`. Those at one line of its code are one finding."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final

from audit.reading.records import Event, Located
from util.terminal import as_text

MACHINE_FAILED: Final = "machine.failed"


def describe_crash(fields: Mapping[str, object]) -> str:
    """Describe the fields of the event, as in "`Ack job=a` crashed at /app/jobs.py:25: KeyError('a')"."""
    return f"`{fields.get('request')}` crashed at {fields.get('file')}:{fields.get('line')}: {fields.get('error')}"


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineCrash:
    """The first crash at a line. `place` is its record, and `count` the number of such records of all `replicas`."""

    description: str
    place: str
    replicas: tuple[str, ...] = ()
    count: int = 0

    def __str__(self) -> str:
        again = f", {self.count} times in all" if self.count > len(self.replicas) else ""
        where = f"on {', '.join(self.replicas)}{again}"
        return as_text(f"{self.description}, {where}. To stop there: audit state --at {self.place} --pdb")


class MachineCrashes:
    """Collector of the crashes, in the order in which it sees the first record of each."""

    def __init__(self, records: Iterable[Located] = ()) -> None:
        self._by_line: Final[dict[str, MachineCrash]] = {}
        for each in records:
            self.observe(each)

    def observe(self, located: Located) -> None:
        """Note a record, if it is a crash."""
        if isinstance(event := located.record, Event) and event.event == MACHINE_FAILED:
            line = f"{event.fields.get('file')}:{event.fields.get('line')}"
            known = self._by_line.get(line, MachineCrash(description=describe_crash(event.fields), place=located.place))
            replicas = tuple(sorted({*known.replicas, event.node}))
            self._by_line[line] = replace(known, replicas=replicas, count=known.count + 1)

    @property
    def found(self) -> tuple[MachineCrash, ...]:
        """The crashes so far."""
        return tuple(self._by_line.values())
