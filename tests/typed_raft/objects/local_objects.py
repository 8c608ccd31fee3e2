"""Local objects with a field of any type, and the hashes that a local object stores."""

import json
from dataclasses import replace

from typed_raft import Map, Replicated, command
from typed_raft.objects.rehearsal.trial import Rehearsal


def holder_of(annotation, kind=Map, key=int):
    """Return an object, and a function that runs a function on it inside a command."""
    inbox = []

    class Holder(Replicated):
        rows: kind[key, annotation]
        plain: list[annotation] = []  # noqa: RUF012  # every object gets a copy

        @command
        def run(self) -> None:
            inbox[0] = inbox[0](self)

    def inside(function):
        inbox[:] = [function]
        holder.run()
        return inbox[0]

    return (holder := Holder.local()), inside


class Table:
    """A local object with the field `rows` and further ones. Calling it runs a function inside a command."""

    def __init__(self, rows, of=None, *, options=None, **fields):
        def run(inner) -> None:
            self._result = self._function(inner)

        def put(inner, key: int, value: rows.__args__[1]) -> None:
            inner.rows[key] = value

        def pay(inner, key: int, value: rows.__args__[1]) -> None:
            inner.rows[key] = replace(value, state="paid")

        body = {name: each() for name, each in fields.items()} | {f.__name__: command(f) for f in (run, put, pay)}
        body |= {"__annotations__": {"rows": rows, "count": int, **fields}, "count": 0}
        self.object = type("Table", (Replicated,), body, **options or {}).local(data_of=of and of.object)
        self.stored = hashes(self.object).setdefault("rows", {})

    def __call__(self, function):
        self._function = function
        self.object.run()
        return self._result

    def set(self, key, value):
        self(lambda t: t.rows.update({key: value}))
        return self

    def write_another_field(self):
        self(lambda t: setattr(t, "count", t.count + 1))


def hashes(shop):
    return shop._replicated_access.connection.store.hashes


def forget_classes(shop):
    """Leave the schema record without the names of records' classes, as release 2.0.0 wrote it."""
    record = json.loads((plain := hashes(shop)[""])["$schema"])
    for field in record["fields"].values():
        field.pop("classes", None)
    plain["$schema"] = json.dumps(record)


class _Stored:
    def __init__(self, shop):
        self._hashes = hashes(shop)

    def count(self, field):
        return len(self._hashes.get(field, ()))

    def get(self, field, name):
        return self._hashes.get(field, {}).get(name)

    def entries(self, field):
        return iter(self._hashes.get(field, {}).items())


def rehearsal_of(shop, *others):
    """Do what `typed-raft rehearse` does, with the class and the data of a local object."""
    rehearsal = Rehearsal({"Any": type(shop)})
    for each in shop, *others:
        rehearsal.read("object:Any:local", _Stored(each))
    return rehearsal


def rehearsed(shop):
    return rehearsal_of(shop).refusals


def planned(shop, unit="value"):
    """Return the counts of a rehearsal's plan for the stored values or the timers, by path and kind."""
    effects = (each for each in rehearsal_of(shop).effects if each.unit == unit)
    return {(each.place.partition(".")[2], each.kind): each.count for each in effects}
