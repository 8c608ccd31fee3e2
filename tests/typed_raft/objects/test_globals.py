"""State outside an object: stored values in global variables, and the generator of `random`."""

import random
import sys
from types import ModuleType

import pytest

from typed_raft.objects.execution import savepoints
from typed_raft.objects.execution.savepoints import Savepoint

BANK = """
import contextvars, functools, logging, threading, types, weakref
from contextlib import suppress
from dataclasses import dataclass, field
from typing import ClassVar
from typed_raft import Map, Replicated, command
import bank_helpers
{setup}
@dataclass
class Account:
    balance: int = 0
    history: list[int] = field(default_factory=list)
class Bank(Replicated):
    accounts: Map[int, Account]
    HELD: ClassVar[list] = []
    @command
    def charge(self, n: int) -> None:
        account = {get}
        account.balance -= 1
        account.history.append(n)
        if n % 100 == 99:
            raise ValueError
    @command
    def charge_all(self, count: int) -> list[int]:
        global current
        self.accounts.update({{n: Account() for n in range(count)}})
        for n in range(count):
            account = self.accounts[n]
            {put}
            del account
            with suppress(ValueError):
                self.charge(n)
        return [n for n in range(count) if self.accounts[n] == Account()]
"""
HELPERS = """
_stack = []
def push(value):
    _stack.append(value)
def pop():
    return _stack.pop()
"""


@pytest.fixture
def load(monkeypatch):
    def load(name, source):
        monkeypatch.setitem(sys.modules, name, module := ModuleType(name))
        exec(source, vars(module))
        return module

    load("bank_helpers", HELPERS)
    return load


@pytest.mark.parametrize(
    ("setup", "put", "get"),
    [
        ("", "current = account", "current"),
        ("", "globals()['hidden'] = account", "globals()['hidden']"),
        ("", "current = lambda held=account: held", "current()"),
        ("", "current = weakref.ref(account)", "current()"),
        ("", "self.HELD.append(account)", "self.HELD.pop()"),
        ("", "bank_helpers.push(account)", "bank_helpers.pop()"),
        ("", "bank_helpers.value = account", "bank_helpers.value"),
        ("import string", "string.held = account", "string.held"),
        ("import string", "string.held = account.history", "Account(0, string.held)"),
        ("import string", "string.held = vars(account)", "Account(0, string.held['history'])"),
        ("slots = [None] * 200", "slots[0] = account", "slots[0]"),
        ("cache = {}", "cache[n] = account", "cache[n]"),
        ("held = contextvars.ContextVar('held')", "held.set(account)", "held.get()"),
        ("held = threading.local()", "held.value = account", "held.value"),
        ("held = types.SimpleNamespace(table=[*range(500)])", "held.value = account", "held.value"),
        ("def held(values=[]): return values", "held().append(account)", "held().pop()"),
        (
            "held = functools.cache(lambda n: current.accounts[n])",
            "current = self; held.cache_clear(); held(n)",
            "held(n)",
        ),
    ],
)
def test_large_call_restores_a_value_in_a_global_variable(load, monkeypatch, setup, put, get):
    monkeypatch.setattr(savepoints, "_EAGER_SIZE", 0)
    monkeypatch.setattr("string.held", None, raising=False)
    bank = load("bank", BANK.format(setup=setup, put=put, get=get)).Bank.local()
    assert bank.charge_all(400) == [99, 199, 299, 399]


def test_unrelated_global_variables_are_neither_restored_nor_recorded_again(load, monkeypatch):
    sizes, release = [], Savepoint.release
    monkeypatch.setattr(Savepoint, "release", lambda self: sizes.append(len(self._recorded)) or release(self))
    setup = "rates, charged, log = {n: [n] for n in range(5000)}, {}, logging.getLogger()"
    get = "log.debug(rates[n]) or charged.update({n % 2: n}) or self.accounts[n]"
    module = load("bank", BANK.format(setup=setup, put="", get=get))
    assert module.Bank.local().charge_all(400) == [99, 199, 299, 399]
    assert (module.charged, max(sizes) < 20) == ({0: 398, 1: 399}, True)


WHEEL = """
from contextlib import suppress
from dataclasses import dataclass, field
from typed_raft import Replicated, command
{setup}
class Wheel(Replicated):
    prizes: int = 0
    @command
    def fail(self) -> None:
        raise ValueError
    @command
    def spin(self) -> float:
        drawn = {draw}
        with suppress(ValueError):
            self.fail()
        return drawn
"""


@pytest.mark.parametrize(
    ("setup", "draw"),
    [
        ("import random as chance", "chance.uniform(0, 1)"),
        ("from random import uniform", "uniform(0, 1)"),
        ("from random import random as draw", "draw()"),
        ("def draw():\n    from random import uniform\n    return uniform(0, 1)", "draw()"),
        ("import dice", "dice.draw()"),
        ("from dice import draw\n@dataclass\nclass Lot:\n    n: float = field(default_factory=draw)", "Lot().n"),
    ],
)
def test_call_that_starts_again_repeats_its_numbers_however_it_reaches_random(load, monkeypatch, setup, draw):
    monkeypatch.setattr(savepoints, "_EAGER_SIZE", 0)
    load("dice", "from random import uniform\ndef draw(): return uniform(0, 1)")
    wheel, twin = load("wheel", WHEEL.format(setup=setup, draw=draw)).Wheel.local(), random.Random()
    twin.setstate(random.getstate())
    assert wheel.spin() == twin.random()


def test_call_that_starts_again_repeats_the_numbers_of_a_global_generator(load, monkeypatch):
    monkeypatch.setattr(savepoints, "_EAGER_SIZE", 0)
    setup = "import random\nown, system = random.Random(1), random.SystemRandom()"
    wheel = load("wheel", WHEEL.format(setup=setup, draw="own.random() + 0 * system.random()")).Wheel.local()
    assert wheel.spin() == random.Random(1).random()
