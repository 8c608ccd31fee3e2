"""The CPU time of common calls in two releases: the least of several runs in turn."""

import dataclasses
import gc
import json
import math
from datetime import UTC, date, datetime
from time import process_time
from types import SimpleNamespace
from typing import Union
from uuid import UUID, uuid4

import msgspec
import pydantic

from tests.side_by_side.releases import memory_of
from tests.typed_raft.objects.seeded_families import load

RATIO_MAX = 1.2
_RATIO_AIM = 1.1
_ROWS = 1000
_RUNS = 5
_ROUNDS_MAX = 6
"""A call that misses the aim is measured again, since other processes can only add to a time."""


def _cases():
    def record(name, *fields):
        return dataclasses.make_dataclass(name, fields)

    def generated(factory):
        return dataclasses.field(default_factory=factory)

    now = datetime(2030, 1, 1, tzinfo=UTC)
    line = record("Line", ("item", str), ("count", int, 1))
    order = record("Order", ("who", str), ("lines", list[line]), ("note", str, ""))
    user = record("User", ("roles", set[str]), ("settings", dict[str, str]))
    dated = record("Dated", ("n", int), ("at", datetime, generated(lambda: now)), ("id", UUID, generated(uuid4)))
    events = [record(f"E{index}", ("a", int), ("b", int, 0), ("c", str, "")) for index in range(20)]
    model = pydantic.create_model("Model", name=(str, ...), tags=(list[str], []))
    tree = load("import dataclasses\n@dataclasses.dataclass\nclass Tree:\n    n: int\n    below: 'list[Tree]'").Tree
    hooked = dataclasses.make_dataclass(
        "Hooked", [("n", int), ("tags", list[str])], namespace={"__post_init__": lambda _: None}
    )
    short = msgspec.defstruct("Short", [("n", int), ("note", str, "")], omit_defaults=True)
    return {
        "hook": (hooked, lambda n: hooked(n, ["a"])),
        "omit_defaults": (short, short),
        "int": (int, lambda n: n),
        "date": (date, lambda n: date.fromordinal(700_000 + n)),
        "list": (list[int], lambda n: [n]),
        "long list": (list[int], lambda n: [*range(n, n + 30)]),
        "set": (set[int], lambda n: {n, 8 * n}),
        "dict": (dict[str, int], lambda n: {"a": n}),
        "tuple": (tuple[int, date], lambda n: (n, date.fromordinal(700_000 + n))),
        "nested lists": (list[list[int]], lambda n: [[n], []]),
        "nested sets": (dict[str, set[int]], lambda n: {"a": {n, 8 * n}}),
        "nested defaults": (order, lambda n: order("x", [line("a"), line("b", n)])),
        "set and dict": (user, lambda n: user({"a", "b", "c", str(n)}, {"language": "en", "zone": "UTC"})),
        "default factory": (dated, dated),
        "union of 20": (Union[*events], lambda n: events[n % 20](n)),
        "pydantic": (model, lambda _: model(name="x")),
        "tree": (tree, lambda n: tree(n, [tree(1, [tree(2, [])]), tree(3, [])])),
    }


def _holder(api, annotation, make):
    class Holder(api.Replicated):
        rows: api.Map[int, annotation]
        written: api.Map[int, annotation]
        plain: list[annotation] = []  # noqa: RUF012  # every object gets a copy

        @api.command
        def prepare(self) -> None:
            self.plain = [make(n) for n in range(_ROWS)]
            self.rows.update(enumerate(self.plain))

        @api.command
        def fill(self) -> None:
            self.written.clear()
            self.written.update({n: make(n) for n in range(_ROWS)})

        @api.query
        def scan(self) -> int:
            return sum(1 for _ in self.rows.values())

        @api.command
        def rotate(self) -> None:
            self.plain = [*self.plain[1:], make(0)]

        @api.command
        def reverse(self) -> None:
            self.plain.reverse()

        @api.query
        def count(self) -> int:
            return len(self.plain)

        @api.query
        def all(self) -> list[annotation]:
            return self.plain

        @api.command
        def put(self, key: int, value: annotation) -> None:
            self.written[key] = value

    return Holder


def _calls(api, annotation, make):
    (holder := (cls := _holder(api, annotation, make)).local()).prepare()
    rows = memory_of(holder).hashes["rows"]
    for key, text in rows.items():
        if isinstance(row := json.loads(text), dict) and "roles" in row:  # another process has another order
            rows[key] = json.dumps(row | {"roles": row["roles"][::-1]}, separators=(",", ":"))
    reply = memory_of(holder).run("all", "[]\t").reply.encode("latin-1")
    return {
        "write rows": holder.fill,
        "read rows": holder.scan,
        "change a list": holder.rotate,
        "change it in place": holder.reverse,
        "read a list": holder.count,
        "return a list": holder.all,
        "read a field": lambda: holder.plain,
        "decode a result": cls.open(SimpleNamespace(execute_command=lambda *_, **__: reply), "a").all,
        "small calls": lambda: [(holder.put(n, make(n)), holder.rows[n]) for n in range(50)],
    }


def _time_s(release, call):
    with release.active():
        gc.collect(0)
        gc.disable()
        began = process_time()
        call()
        spent = process_time() - began
        gc.enable()
    return spent


def measure(old, new):
    """Yield the name of each call, and its seconds in the old and the new release."""
    for case, arguments in _cases().items():
        calls = {}
        for release in old, new:
            with release.active():
                calls[release] = _calls(release.api, *arguments)
        for name in calls[old]:
            least = dict.fromkeys(calls, math.inf)
            for _ in range(_ROUNDS_MAX):
                for release in _RUNS * [old, new]:
                    least[release] = min(least[release], _time_s(release, calls[release][name]))
                if least[new] <= _RATIO_AIM * least[old]:
                    break
            yield f"{case}: {name}", least[old], least[new]
