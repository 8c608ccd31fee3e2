"""Uses of replicated objects that mypy must accept, and errors that it must find. Never run: only mypy reads it."""

from dataclasses import field
from datetime import timedelta
from decimal import Decimal
from typing import assert_type

import typed_raft
import typed_raft.asyncio
from typed_raft import Convert, Map, Rename, Replicated, SortedMap, Timer, TimerInfo, command, query


class Bank(Replicated):
    balances: Map[str, int]
    transfers: int = 0

    @command
    def deposit(self, account: str, amount: int = 1) -> None:
        self.balances[account] = self.balance(account) + amount
        self.balances[amount] = 1  # type: ignore[index]  # the keys are strings

    @query
    def balance(self, account: str) -> int:
        return self.balances.get(account, 0)


class Savings(Bank):
    @command
    def promise(self, account: str) -> None:
        assert_type(self.call_later(timedelta(days=1), self.deposit, account, amount=5), Timer)
        assert_type(self.cancel_timer(self.call_at(self.cluster_time, self.deposit, account)), bool)
        assert_type(self.list_timers(failed=True), list[TimerInfo])
        self.call_later(1, self.deposit, 5)  # type: ignore[arg-type]  # a wrong argument
        self.call_later(1, self.deposit)  # type: ignore[call-arg]  # a missing argument
        self.call_at(5, self.deposit, account)  # type: ignore[arg-type]  # no datetime
        self.call_later(1, print)  # type: ignore[arg-type]  # no command


def with_threads() -> None:
    with typed_raft.Node("data", cluster=["a:1"], objects=[Bank], secure=True, memory=500) as node:
        bank = Bank.open(node.connect(), "main")
    assert_type(bank.balance(account="ann"), int)
    assert_type(Bank.local().balances["ann"], int)
    bank.deposit("ann", "5")  # type: ignore[arg-type]  # a wrong argument
    bank.balance("ann").upper()  # type: ignore[attr-defined]  # a wrong use of a result
    bank.withdraw("ann")  # type: ignore[attr-defined]  # an unknown method
    bank.balanse = 1  # type: ignore[attr-defined]  # an unknown field
    Bank.open("127.0.0.1:7001", "main")  # type: ignore[arg-type]  # no client


async def with_asyncio() -> None:
    bank = Bank.open(typed_raft.asyncio.connect("127.0.0.1:7001"), "main")
    assert_type(await bank.balance.aio("ann"), int)
    await bank.balance.aio(5)  # type: ignore[arg-type]  # a wrong argument
    assert_type(await Bank.list_objects.aio(typed_raft.asyncio.connect("127.0.0.1:7001")), list[str])
    assert_type(await bank.migrate_object.aio(), int)


async def with_watches(bank: Bank) -> None:
    for balance in bank.balance.watch("ann"):
        assert_type(balance, int)
    async for balance in bank.balance.watch(account="ann"):
        assert_type(balance, int)
    bank.balance.watch(5)  # type: ignore[arg-type]  # a wrong argument


def with_a_sorted_map(rows: SortedMap[int, str], pairs: SortedMap[tuple[str, int], None]) -> None:
    assert_type(list(rows.irange(1, reverse=True)), list[int])
    assert_type(rows.popitem(0), tuple[int, str])
    assert_type(next(pairs.irange(("ann",))), tuple[str, int])
    rows.irange("1")  # type: ignore[arg-type]  # the keys are integers


class Teller(Replicated):
    @command
    def pay(self) -> None:
        self.call_on(Bank.deposit, "main", "ann", amount=5)
        self.call_on(Bank.deposit, "main", "ann", "5")  # type: ignore[arg-type]  # a wrong argument
        self.call_on(Bank.deposit, "main")  # type: ignore[call-arg]  # a missing argument
        self.call_on(self.pay, "main")  # type: ignore[arg-type]  # a method of an object, not of a class


def to_cents(euros: Decimal) -> int:
    return int(100 * euros)


class Credit(Replicated, stored_as="Bank", migrations=[Convert("balances.*", to_cents), Rename("balances", "cents")]):
    cents: Map[str, int]
    notes: list[str] = field(default_factory=list)


class Wrong(Replicated, migrations=["balances"]):  # type: ignore[list-item]  # no migration
    pass


def with_a_changed_class() -> None:
    credit = Credit.local(data_of=Bank.local("main"))
    assert_type(credit.object_name, str)
    assert_type(credit.migrate_object(), int)
    assert_type(Credit.list_objects(typed_raft.connect("127.0.0.1:7001"), prefix="a"), list[str])
    credit.delete_object()
    Convert("balances", 100)  # type: ignore[arg-type]  # no function
