"""The replicated classes that the tests' nodes serve."""

import ctypes
import os
import random
import re
import sys
import time
from dataclasses import dataclass, field
from datetime import date
from enum import Enum
from typing import Any, ClassVar

from typed_raft import Map, Replicated, command, query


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
        names = {**globals(), "self": self, "result": None, "modules": (ctypes, os, re, sys)}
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
