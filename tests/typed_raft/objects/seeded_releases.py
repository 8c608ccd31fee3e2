"""Seeded releases of a ledger: each changes its record classes as an application's next release would."""

import copy
import dataclasses
from dataclasses import dataclass, field
from functools import reduce
from operator import or_
from typing import NamedTuple

import msgspec
import pydantic

from typed_raft import Convert, Map, Remove, Rename, Replicated, command

NAMES = "cents", "fee", "vat", "note", "größe", "tip", "zone", "rank", "code", "term", "unit", "kind", "seat", "lot"
STYLES = "dataclass", "frozen", "slots", "struct", "pydantic"
HOLDERS = "map", "dict", "lists"
CHANGES = ("add",) * 3 + ("convert",) * 3 + ("default", "default", "rename", "remove", "delete", "union", "union")


def scale(old: int) -> int:
    return 10 * old + 1


def keep(old: int) -> int:
    return old


def spell(old: int) -> str:
    return f"№{old}"


def count(old: str) -> int:
    return sum(map(ord, old))


class Column(NamedTuple):
    """A field of a record. Without a default, it is required."""

    type: type
    default: object = None

    def draw(self, random):
        number = random.randrange(1, 1000)
        return number if self.type is int else f"é{number}"


@dataclass(eq=False)
class Step:
    """A migration of one field of one record class. `argument` is the new name, or the function."""

    kind: type
    owner: str
    name: str
    path: str
    argument: object = None
    former_default: object = None
    is_stated: bool = False

    def migration(self):
        if self.kind is not Convert:
            return self.kind(self.path, *filter(None, [self.argument]))
        stated = {"former_default": self.former_default} if self.is_stated else {}
        return Convert(self.path, self.argument, affects=[], **stated)


@dataclass
class Release:
    """The source of one release."""

    style: str
    holder: str
    records: dict[str, dict[str, Column]]
    steps: list[Step] = field(default_factory=list)
    forgotten: list[tuple[str, str]] = field(default_factory=list)
    """The classes and names of the fields that were deleted without a `Remove`."""
    changes: list[str] = field(default_factory=list)
    """The kinds of its changes against the previous release."""

    @classmethod
    def first(cls, random):
        charge = {"cents": Column(int), "fee": Column(int, 5), "note": Column(str, "none")}
        made = cls(random.choice(STYLES), random.choice(HOLDERS), {"Charge": charge})
        if random.random() < 0.15:
            made._add_class(random)
        return made

    @property
    def _place(self):
        return "entries.*.*" if self.holder == "lists" else "entries.*"

    def path(self, owner, name):
        return self._place + f".<{owner}>" * (len(self.records) > 1) + f".{name}"

    def inside(self, path):
        """Return the part of a path that lies inside an entry's record."""
        return path.removeprefix(self._place)

    def next(self, random):
        """Return a release with one to three changes."""
        new = dataclasses.replace(
            self, records=copy.deepcopy(self.records), steps=[*self.steps], forgotten=[*self.forgotten], changes=[]
        )
        fresh, wanted = set(), random.randint(1, 3)
        while len(new.changes) < wanted:
            owner = random.choice(list(new.records))
            if (owner, None) not in fresh and new._change(kind := random.choice(CHANGES), owner, fresh, random):
                new.changes.append(kind)
        return new

    def _add_class(self, random):
        self.records["Refund"] = {random.choice(NAMES[:3]): Column(int), "reason": Column(str, "late")}

    def _change(self, kind, owner, fresh, random):
        """Make a change, if it is possible. `fresh` has the fields whose types and defaults this release has set."""
        columns = self.records[owner]
        free = [each for each in NAMES if each not in columns and (owner, each) not in self.forgotten]
        name, new_name = random.choice(list(columns)), random.choice(free[:4])
        column, path, is_old = columns[name], self.path(owner, name), (owner, name) not in fresh
        if kind == "add":
            added = Column(random.choice([int, int, str]))
            columns[name := new_name] = added._replace(default=added.draw(random))
        elif kind == "union" and len(self.records) == 1:
            self._add_class(random)
            owner, name = "Refund", None
        elif kind == "default" and is_old and column.default is not None:
            columns[name] = column._replace(default=column.draw(random))
        elif kind == "convert" and is_old:
            function = random.choice([scale, keep, spell] if column.type is int else [count])
            is_stated = column.default is not None and random.random() < 0.3
            self.steps.append(Step(Convert, owner, name, path, function, column.default, is_stated))
            result = Column(function.__annotations__["return"])
            columns[name] = result._replace(default=random.choice([column.default and result.draw(random), None]))
        elif kind == "rename" and (is_old or any(each.path == path for each in self.steps[-1:])):
            self.steps.append(Step(Rename, owner, name, path, new_name))
            columns[new_name], name = columns.pop(name), new_name
        elif kind in {"remove", "delete"} and is_old and len(columns) > 1:
            del columns[name]
            if kind == "remove":
                self.steps.append(Step(Remove, owner, name, path))
            else:
                self.forgotten.append((owner, name))
        else:
            return False
        fresh.add((owner, name))
        return True

    def add_removals(self):
        """Append the `Remove` of each forgotten field."""
        self.steps += [Step(Remove, owner, name, self.path(owner, name)) for owner, name in self.forgotten]
        self.forgotten.clear()

    def _record_class(self, name, columns):
        fields = [(key, *(each[:1] if each.default is None else each)) for key, each in columns.items()]
        if self.style == "struct":
            return msgspec.defstruct(name, fields, kw_only=True)
        if self.style == "pydantic":
            return pydantic.create_model(name, **{key: (*rest, ...)[:2] for key, *rest in fields})
        options = {"frozen": self.style == "frozen", "slots": self.style == "slots"}
        return dataclasses.make_dataclass(name, fields, kw_only=True, **options)

    def build(self):
        """Run the class statements. Raises TypeError."""
        classes = {name: self._record_class(name, columns) for name, columns in self.records.items()}
        entry, is_listed = reduce(or_, classes.values()), self.holder == "lists"

        class Ledger(Replicated, migrations=[each.migration() for each in self.steps]):
            if self.holder == "dict":
                entries: dict[int, entry] = field(default_factory=dict)
            else:
                entries: Map[int, list[entry] if is_listed else entry]

            @staticmethod
            def make(owner, values):
                return classes[owner](**values)

            def entry_of(self, key):
                return self.entries[key][0] if is_listed else self.entries[key]

            @command
            def book(self, key: int, record: entry) -> None:
                self.entries[key] = [record] if is_listed else record

            @command
            def book_later(self, seconds: int, key: int, record: entry) -> None:
                self.call_later(seconds, self.book, key, record)

            @command
            def revise(self, key: int, values: dict[str, int | str]) -> None:
                self.book(key, copy.replace(self.entry_of(key), **values))

            @command
            def edit(self, key: int, values: dict[str, int | str]) -> None:
                record = self.entry_of(key)
                for name, value in values.items():
                    setattr(record, name, value)

            @command
            def erase(self, key: int) -> None:
                del self.entries[key]

        return Ledger
