"""Generated calls between objects, with nested commands that raise, migrations, deletions, imports and failovers.

The clock steps in both directions, across other timers, and clients keep calling during an import.
The model has a queue for each object. Outside the steps that deliver calls, the leader has no worker for timers.
"""

import copy
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from random import Random
from types import SimpleNamespace

import hiredis
import pytest

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from protocol.net.address import HostPort
from protocol.net.resp_connection import encode_commands
from protocol.objects import RELOADING, MethodResult
from server.backup.export import open_export
from tests.sizes import sized
from tests.typed_raft.objects.in_process import START_MS, ClockedStore
from typed_raft import ObjectError
from typed_raft.admin.node_client import Access
from typed_raft.import_export import parts, target, timer_pause
from typed_raft.import_export.importer import Importer
from typed_raft.objects.caller import exchanges

OBJECTS = ["Left:a", "Left:b", "Right:a", "Right:b"]
POISON = 13

HEAD = """
from contextlib import suppress
from typing import Any
from typed_raft import Convert, Rename, Replicated, command
def cents(euros: int) -> int:
    return 100 * euros
def pay(self, route, path, euros):
    cls = globals()[route[0].partition(":")[0]]
    self.call_on(getattr(cls, cls.METHOD), route[0][-1], path, route[1:], euros * cls.UNIT)
"""
CLASS = """
class {name}(Replicated, migrations={migrations}):
    METHOD, UNIT = "{method}", {unit}
    total: int = 0
    credit: int = 0
    log: list[tuple[str, int]] = []
    @command
    def run(self, program: Any) -> None:
        for step, *rest in program:
            if step == "pay":
                pay(self, rest[0], "{name}:" + self.object_name, rest[1])
            elif step == "try":
                with suppress(KeyError):
                    self.run(rest[0])
            else:
                raise KeyError
    @command
    def set_timers(self, delays: list[int]) -> None:
        for each in delays:
            self.call_later(each, self.ring, self.cluster_time.timestamp() + each)
    @command
    def ring(self, due: float) -> None:
        if self.cluster_time.timestamp() < due - 0.0005:
            self.log.append(("early", 0))
    @command
    def lend(self, other: str) -> None:
        self.credit -= 1
        self.call_on(globals()[other[:-2]].borrow, other[-1])
    @command
    def borrow(self) -> None:
        self.credit += 1
    @command
    def {method}(self, path: str, route: list[str], amount: int) -> None:
        self.total += amount
        self.log.append((path, amount // self.UNIT))
        if route:
            pay(self, route, path + " {name}:" + self.object_name, amount // self.UNIT)
        assert amount != {poison} * self.UNIT
"""
OLD = {"method": "receive", "unit": 1, "migrations": "[]"}
NEW = {
    "method": "accept",
    "unit": 100,
    "migrations": "[Rename('receive', 'accept'), Convert('total', cents, affects={'accept': {'amount': cents}})]",
}


@cache
def classes(migrated):
    names = {"__name__": __name__}
    source = (CLASS.format(name=n, poison=POISON, **(NEW if n in migrated else OLD)) for n in ("Left", "Right"))
    exec(HEAD + "".join(source), names)
    return {name: names[name] for name in ("Left", "Right")}


@dataclass
class Plain:
    log: list = field(default_factory=list)
    pending: list = field(default_factory=list)
    failed: int = 0
    credit: int = 0


def sent_by(program):
    """Return the payments of a program; None if it raises."""
    if any(step == "raise" for step, *_ in program):
        return None
    return [each for step, *rest in program for each in ([rest] if step == "pay" else sent_by(rest[0]) or [])]


def deliver(model):
    while waiting := [name for name, each in model.items() if each.pending]:
        path, route, euros = (plain := model[waiting[0]]).pending.pop(0)
        if euros == POISON:
            plain.failed += 1
        else:
            plain.log.append((path, euros))
            if route:
                model[route[0]].pending.append((f"{path} {waiting[0]}", route[1:], euros))


def by_path(log):
    """Only calls that have taken the same way have an order."""
    return sorted(log, key=lambda each: each[0])


def random_program(random, depth=2):
    def step():
        if depth and random.random() < 0.3:
            return ["try", random_program(random, depth - 1)]
        return ["pay", random.choices(OBJECTS, k=random.randint(1, 3)), random.randint(1, 20)]

    return [step() for _ in range(random.randint(1, 4))] + [["raise"]] * (random.random() < 0.25)


class Play:
    def __init__(self, seed):
        self.random, self.model, self.migrated = Random(seed), defaultdict(Plain), frozenset()
        self.start([], START_MS)
        self.save()

    def start(self, records, now_ms):
        self.runs_timers = False
        self.store = ClockedStore(*classes(self.migrated).values(), records=records, now_ms=now_ms, wrap=self.held)

    def held(self, host):
        no_worker = MethodResult(reply=RELOADING, is_error=True)
        host.intercept = lambda call: no_worker if call.attempt and not self.runs_timers else None
        return host

    def open(self, name):
        return classes(self.migrated)[name[:-2]].open(self.store, name[-1])

    def send(self):
        name, program = self.random.choice(OBJECTS), random_program(self.random)
        if (sent := sent_by(program)) is None:
            with pytest.raises(KeyError):
                self.open(name).run(program)
        else:
            self.open(name).run(program)
            for route, euros in sent:
                self.model[route[0]].pending.append((name, route[1:], euros))

    def delete(self):
        self.open(name := self.random.choice(OBJECTS)).delete_object()
        self.model.pop(name, None)

    def fail_over(self):
        self.start(self.store.records(), self.store.leader.now_ms + self.random.choice([-50, -1, 0, 500]))

    def step_clock(self):
        self.store.step_clock(self.random.choice([-7200, -3600, -0.002, 3600]))

    def set_timers(self):
        self.open(self.random.choice(OBJECTS)).set_timers(self.random.choices([0, 1800, 9000], k=40))

    def migrate(self):
        self.migrated |= {self.random.choice(["Left", "Right"])}
        self.fail_over()

    def save(self):
        records = self.store.records()
        names = [name for name in OBJECTS if any(f"object:{name}" in key for key, _ in records)]
        self.saved = records, {name: copy.deepcopy(self.model[name]) for name in names}

    def restore(self):
        """Import the saved objects over the present ones, while timers and clients run."""
        self.settle()
        self.runs_timers = True
        records, model = self.saved
        connection = target.Target(HostPort(host="node", port=1), Access())
        importer = Importer(connection, replaces=True, skips_unsupported=False, say=pytest.fail)
        with open_export((name.encode("latin-1"), text.encode("latin-1")) for name, text in records) as export:
            importer.check(export.contents(), lambda: None)
            importer.write(export.contents(), lambda: None)
        self.model.update(copy.deepcopy(model))
        self.settle()
        # Each loan is kept or undone, but always on both sides.
        credit = {name: self.open(name).credit for name in model}
        assert sum(credit.values()) == sum(each.credit for each in model.values()), "the loans differ from the model's"
        for name, each in credit.items():
            self.model[name].credit = each

    def lend(self):
        if (names := list(self.saved[1])) and self.random.random() < 0.5:
            with suppress(ObjectError), pytest.MonkeyPatch.context() as patch:
                patch.setattr(exchanges, "_TIMEOUT_S", 0)  # the import is on this thread, so its pause cannot end
                self.open(self.random.choice(names)).lend(self.random.choice(names))

    def connect(self, *_, **__):
        session, leader = ClientConnection(id=1, node=StubNode()), self.store.leader

        def ask_all(commands):
            if commands[0][0] == "INFO":
                return ["maxmemory:0", None]
            self.lend()
            self.store.advance(0.2)
            session.receive(encode_commands(commands, "latin-1"))
            while calls := session.calls():
                for number, call in calls:
                    leader.take(call)
                    leader.commit()
                    session.answer(number, leader.wire.take()[-1].answers[-1][1])
            (reader := hiredis.Reader(encoding="latin-1")).feed(session.outgoing())
            return [reader.gets() for _ in commands]

        return SimpleNamespace(ask_all=ask_all, close=lambda: None, cluster_id=lambda: "cluster")

    def settle(self):
        self.runs_timers = True
        self.store.advance(0.2)
        logs = {name: self.open(name).log for name in OBJECTS}
        self.store.advance(600)
        self.runs_timers = False
        deliver(self.model)
        for name in OBJECTS:
            stored, plain = self.open(name), self.model[name]
            assert by_path(logs[name]) == by_path(stored.log) == by_path(plain.log), "the calls differ from the model's"
            assert stored.total == sum(euros for _, euros in plain.log) * stored.UNIT
            retried = [each for each in stored.list_timers(limit=1000) if each.method != "ring"]
            assert (retried, len(stored.list_timers(failed=True))) == ([], plain.failed)


@pytest.fixture
def play(monkeypatch):
    monkeypatch.setattr(parts, "ITEMS_MAX", 4)  # each object gets a transaction of its own

    def play(seed):
        monkeypatch.setattr(target, "NodeClient", (game := Play(seed)).connect)
        steps = [game.send, game.delete, game.fail_over, game.migrate, game.save, game.restore, game.settle]
        for step in game.random.choices([*steps, game.step_clock, game.set_timers], [10, 2, 3, 1, 3, 2, 1, 3, 2], k=30):
            step()
        game.settle()

    return play


@pytest.mark.parametrize("seed", range(sized(200)))
def test_calls_between_objects_equal_the_model(play, seed):
    play(seed)


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("name", "wrong"),
    [
        (f"{timer_pause.__name__}.TimerPause.begin", lambda *_: None),
        ("kvstore.commands.scripting.objects._check_pauses", lambda *_: None),
        ("protocol.timers.NO_DELAY_SUFFIX", ""),
        ("kvstore.commands.scripting.objects._call_score", lambda context, _: context.now_ms),
    ],
)
@pytest.mark.repeat
def test_generated_calls_find_a_planted_fault(play, monkeypatch, name, wrong):
    monkeypatch.setattr(name, wrong)
    with pytest.raises(AssertionError, match="differ from the model"):
        list(map(play, range(40)))
