"""The replicated classes that the tests' nodes serve."""

import ctypes
import os
import random
import re
import sys
import time
from dataclasses import dataclass, field, replace
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from itertools import islice
from typing import Any, ClassVar

from typed_raft import Map, Replicated, SortedMap, command, query


class OverdrawnError(Exception):
    def __init__(self, account, *, missing):
        super().__init__(f"{account} lacks {missing}")
        self.missing = missing


class Bank(Replicated):
    balances: Map[str, int]
    transfers: int = 0

    @command
    def deposit(self, account: str, amount: int = 1) -> None:
        self.balances[account] = self.balances.get(account, 0) + amount

    @command
    def transfer(self, source: str, target: str, amount: int) -> int:
        self.deposit(target, amount)
        self.deposit(source, -amount)
        if self.balances[source] < 0:
            raise OverdrawnError(source, missing=-self.balances[source])
        self.transfers += 1
        return self.transfers

    @command
    def close(self, account: str) -> int:
        return self.balances.pop(account)

    @command
    def draw(self) -> float:
        self.balances[str(random.random())] = time.time_ns()
        return random.random()

    @query
    def balance(self, account: str) -> int:
        return self.balances.get(account, 0)


class Colour(Enum):
    RED = "red"


@dataclass
class Row:
    taken: list[str] = field(default_factory=list)
    price: float | None = None


@dataclass
class WideRow(Row):
    width: int = 0


class Lab(Replicated):
    """A class that runs the test's own statements as a command or query."""

    LIMIT = 3
    unit: ClassVar[str] = "seat"
    rows: Map[int, Row]
    texts: Map[str, str]
    ranks: SortedMap[int, int]
    days: Map[tuple[date, Colour], bytes]
    colours: Map[Colour, set[int]]
    queue: list[Row] = []  # noqa: RUF012  # every object gets a copy
    count: int = 0
    größe: int = 0  # noqa: PLC2401  # the test's subject

    @command
    def do(self, code: str) -> Any:
        return self._run(code)

    @query
    def look(self, code: str) -> Any:
        return self._run(code)

    def _run(self, code):
        names = {**globals(), "self": self, "result": None, "modules": (ctypes, os, re, sys, islice)}
        exec(code, names)
        return names["result"]

    @command
    def put(self, number: int, row: Row) -> Row:
        self.rows[number] = row
        return row

    @command
    def wrong_result(self) -> int:
        self.count += 1
        return "text"


@dataclass
class Cash:
    amount: Decimal


@dataclass
class Card:
    amount: Decimal


@dataclass
class Order:
    due: datetime
    items: list[str]
    payment: Cash | Card | None = None


@dataclass
class UnderpaidError(Exception):
    missing: Decimal


class Shop(Replicated):
    orders: Map[int, Order]
    log: list[tuple[int, Cash | Card]] = field(default_factory=list)
    revenue: Decimal = Decimal(0)

    @command
    def place(self, number: int, order: Order) -> Order:
        return self.orders.setdefault(number, order)

    @command
    def add_item(self, number: int, item: str) -> int:
        self.orders[number].items.append(item)
        return len(self.orders)

    @command
    def pay(self, number: int, payment: Cash | Card) -> Decimal:
        self.revenue += payment.amount
        self.log.append((number, payment))
        self.orders[number] = replace(self.orders[number], payment=payment)
        if payment.amount < 10:
            raise UnderpaidError(10 - payment.amount)
        return self.revenue

    @command
    def move(self, source: int, target: int) -> bool:
        self.orders[target] = self.orders.pop(source)
        return source in self.orders

    @command
    def postpone_all(self, days: int) -> None:
        for order in self.orders.values():
            order.due += timedelta(days=100 * days)

    @command
    def restart(self, number: int, order: Order) -> list[int]:
        self.orders.clear()
        self.orders[number] = order
        return list(self.orders)

    @command
    def drop_paid(self) -> int:
        for number in [number for number, order in self.orders.items() if order.payment]:
            del self.orders[number]
        return len(self.orders)

    @command
    def close(self) -> Decimal:
        revenue = self.revenue
        self.delete_object()
        return revenue

    @query
    def summary(self) -> list[tuple[int, datetime]]:
        return sorted((number, order.due) for number, order in self.orders.items())
