"""Seeded changes to an object and to a plain Python model of it. After each, a read must give the model's values.

Run as a module, it reads what another process has stored, before it has encoded anything.
"""

import json
import subprocess
import sys
from copy import deepcopy
from types import SimpleNamespace

from tests.typed_raft.objects.generated_types import exactly
from tests.typed_raft.objects.local_objects import hashes
from tests.typed_raft.objects.seeded_types import IMMUTABLE, RECORDS, REQUIRED, Types, needs_factory, part_of, set_part
from typed_raft import Map, ObjectError, Replicated, SortedMap, command, query

STEPS = 25


class _Unordered(dict):
    """The model of a Map, whose entries cannot be reordered."""


def _run(self) -> None:
    _INBOX[1:] = [_INBOX[0](self)]  # a query runs again if it must save a default


_INBOX = []


def inside(holder, function, method="run"):
    """Return the result of a function that runs in a command, or in another method."""
    _INBOX[:] = [function]
    getattr(holder, method)()
    return _INBOX.pop()


class Values:
    """An object with a Map, a SortedMap and a plain field of one generated type, and its model."""

    def __init__(self, seed):
        self.types = types = Types(seed)
        item, key, sorted_key = types.kind(3), types.key(), types.key(of="sorted map")
        self.names = rows, ordered, plain = types.name(), types.name(), types.name()
        self.kinds = {
            rows: types.dict_of(key, item),
            ordered: types.dict_of(sorted_key, item),
            plain: types.list_of(item),
        }
        self.model = {rows: _Unordered(), ordered: _Unordered(), plain: []}

        def read(self) -> list[item.annotation]:
            return getattr(self, plain)

        annotations = {
            rows: Map[key.annotation, item.annotation],
            ordered: SortedMap[sorted_key.annotation, item.annotation],
            plain: list[item.annotation],
        }
        body = {"__annotations__": annotations, plain: [], "run": command(_run), "read": query(read)}
        self.cls = type(types.name().upper(), (Replicated,), body)
        self.holder = self.cls.local()

    def describe(self, fields):
        """Return all values, types and orders as text. A Map has no order, and a SortedMap that of its keys."""
        rows, ordered, plain = (fields[name] for name in self.names)
        entries = sorted(ordered.items(), key=lambda each: each[0]) if isinstance(ordered, dict) else ordered.items()
        return repr([sorted(repr(exactly(each)) for each in rows.items()), exactly(list(entries)), exactly(plain)])

    def stored(self):
        return inside(self.holder, lambda self_: self.describe({name: getattr(self_, name) for name in self.names}))

    def step(self):
        name = self.types.random.choice(self.names)
        edit, self.types.has_other_type = self.kinds[name].edit(self.model[name]), False
        try:
            inside(self.holder, lambda self_: edit(getattr(self_, name), exact=False) and None)
        except TypeError, KeyError:
            if not self.types.has_other_type:
                raise
        else:
            edit(self.model[name], exact=True)
        assert self.stored() == self.describe(self.model)


def check_values(seed):
    """Change an object and its model. Return what `check_in_new_processes` needs."""
    values = Values(seed)
    for _ in range(STEPS):
        values.step()
    plain = repr(exactly(values.model[values.names[2]]))
    assert repr(exactly(values.holder.read())) == plain
    memory = values.holder._replicated_access.connection.store
    reply = memory.run("read", "[]\t").reply
    return seed, hashes(values.holder), reply, {"node": values.describe(values.model), "client": plain}


def check_in_new_processes(results):
    """Return the seeds whose data a new node, or whose result a new client, reads differently from the model."""
    wrong = []
    for role in "node", "client":
        words = [sys.executable, "-m", __name__, role]
        output = subprocess.run(words, input=json.dumps(results), stdout=subprocess.PIPE, text=True, check=True).stdout
        read = zip(results, json.loads(output), strict=True)
        wrong += [(seed, role, text[:200]) for (seed, *_, expected), text in read if text != expected[role]]
    return wrong


def _read_first(role, seed, stored, reply):
    values = Values(seed)
    hashes(values.holder).update(stored)
    client = SimpleNamespace(execute_command=lambda *_, **__: reply.encode("latin-1"))
    try:
        return values.stored() if role == "node" else repr(exactly(values.cls.open(client, "a").read()))
    except ObjectError as error:
        return str(error)


class Version:
    """A class whose record has a number, and perhaps an added field with a default."""

    def __init__(self, maker, names, added, default):
        self.maker, self.default = maker, default
        self.number, self.added = names
        fields = [(self.number, int, REQUIRED)]
        fields += [] if default is None else [(self.added, added.annotation, default(exact=False))]
        self.row = row = RECORDS[maker]("Row", fields)

        def put(self, key: int, value: row) -> None:
            self.rows[key] = value

        def get(self, key: int) -> row:
            return self.rows[key]

        body = {"run": command(_run), "look": query(_run), "put": command(put), "get": query(get), "history": []}
        self.cls = type(
            "Table", (Replicated,), body | {"__annotations__": {"rows": Map[int, row], "history": list[row]}}
        )

    def seen(self, model):
        """Return the fields that this class reads in a record which has stored those of `model`."""
        if self.default is None:
            return {self.number: model[self.number]}
        return model if self.added in model or self.maker == "typed dict" else model | {self.added: self.default(True)}

    def fields(self, row):
        names = row if isinstance(row, dict) else self.seen({self.number: 0})
        return {name: part_of(row, name) for name in names}

    def saved(self, model):
        return model | self.seen(model)

    def bumped(self, row):
        return self.row(**self.fields(row) | {self.number: part_of(row, self.number) + 1})


class Versions:
    """Three versions of a class that write in turn: without a field, with it, and with another default for it."""

    def __init__(self, seed, maker):
        self.types = types = Types(seed)
        self.added, names = types.kind(types.random.randint(0, 1)), (types.name(), types.name())
        self.defaults = [None, *(self._storable_default(maker, names) for _ in range(2))]
        self.versions = [Version(maker, names, self.added, each) for each in self.defaults]
        self.data, self.rows, self.history, self.count = self.versions[0].cls.local(), {}, [], 0

    def _storable_default(self, maker, names):
        """Draw a default. A few equal values of other types are refused, such as text for a Decimal in a set."""
        default = self.added.draw()
        version = Version(maker, names, self.added, default)
        try:
            version.cls.local().put(0, version.row(**{names[0]: 0, names[1]: default(exact=False)}))
        except TypeError:
            return lambda exact: default(True)
        return default

    def step(self):
        version = self.types.random.choice(self.versions)
        table, self.count = version.cls.local(data_of=self.data), self.count + 1
        action = self.types.random.choice([self.put, self.bump, self.archive, self.move, self.send, self.migrate])
        key = self.types.random.choice(list(self.rows)) if self.rows else None
        before = deepcopy((self.rows, self.history))
        try:
            (action if self.rows else self.put)(version, table, key)
        except ObjectError:
            if not self.may_refuse(version, [self.rows[key], *self.history]):
                raise
            self.rows, self.history = before
        for each in self.versions:
            if each.default is not None and needs_factory(each.maker, each.default(False)):  # a read saves its result
                self.save_all(each)
            if each.maker != "named tuple" or not self.may_refuse(each, [*self.rows.values(), *self.history]):
                self.check(each, each.cls.local(data_of=self.data))

    @staticmethod
    def may_refuse(version, rows):
        """Only the oldest class may refuse a call, and only if that uses a record with the added field."""
        return version.default is None and any(version.added in each for each in rows)

    def save_all(self, version):
        self.rows = {key: version.saved(each) for key, each in self.rows.items()}
        self.history = [version.saved(each) for each in self.history]

    def check(self, version, table):
        def read(self_):
            return [sorted(self_.rows), *(version.fields(self_.rows[key]) for key in sorted(self.rows))], [
                version.fields(each) for each in self_.history
            ]

        rows = [sorted(self.rows), *(version.seen(self.rows[key]) for key in sorted(self.rows))]
        assert exactly(inside(table, read, "look")) == exactly((rows, [version.seen(each) for each in self.history]))
        for key in list(self.rows)[-1:]:  # as a caller in another language sees it
            reply = json.loads(table._replicated_access.connection.store.run("get", f"[{key}]").reply.encode("latin-1"))
            assert isinstance(reply, list) or version.seen(self.rows[key]).keys() <= reply.keys()

    def put(self, version, table, _key):
        model = {version.number: 0}
        if version.default is not None and self.types.random.random() < 0.7:
            model[version.added] = self.added.draw()(True)
        table.put(self.count, version.row(**deepcopy(model)))
        self.rows[self.count] = version.saved(model)

    def bump(self, version, table, key):
        def change(self_):
            if version.maker in IMMUTABLE:
                self_.rows[key] = version.bumped(self_.rows[key])
            else:
                set_part(self_.rows[key], version.number, part_of(self_.rows[key], version.number) + 1)

        inside(table, change)
        self.rows[key] = version.saved(self.rows[key]) | {version.number: self.rows[key][version.number] + 1}

    def archive(self, version, table, key):
        def change(self_):
            self_.history[:] = [row := self_.rows.pop(key) if is_popped else self_.rows[key]]
            self_.rows[key] = version.bumped(row)

        is_popped = self.types.random.random() < 0.5
        inside(table, change)
        self.history = [version.saved(self.rows[key])]
        self.rows[key] = self.history[0] | {version.number: self.rows[key][version.number] + 1}

    def move(self, version, table, key):
        inside(table, lambda self_: self_.rows.update({self.count: self_.rows.pop(key)}))
        self.rows[self.count] = version.saved(self.rows.pop(key))

    def send(self, version, table, key):
        def change(self_):
            if is_timer:
                self_.call_later(0, self_.put, self.count, self_.rows.pop(key))
            else:
                self_.call_on(version.cls.put, self_.object_name, self.count, value=self_.rows.pop(key))

        is_timer = self.types.random.random() < 0.5
        inside(table, change)
        receiver = self.types.random.choice(self.versions[version.default is not None :])
        receiver.cls.local(data_of=self.data).advance_time(0)
        self.rows[self.count] = receiver.saved(version.saved(self.rows.pop(key)))

    def migrate(self, version, table, _key):
        if version.default is not None:
            table.migrate_object()
            self.save_all(version)


def check_versions(seed, maker):
    """Write with three versions of a class in turn."""
    versions = Versions(seed, maker)
    for _ in range(STEPS):
        versions.step()


if __name__ == "__main__":
    print(json.dumps([_read_first(sys.argv[1], *each[:3]) for each in json.load(sys.stdin)]))
