"""A correct machine that uses every allowed type, and names that are not ASCII."""
# ruff: noqa: PLC2401

from dataclasses import dataclass, field
from enum import Enum
from random import Random
from typing import Literal, NewType

Name = NewType("Name", str)
type Cents = int


class Stufe(Enum):
    PLAIN = "plain"
    GOLD = "göld"


@dataclass
class Konto:
    größe: Cents = 0
    stufe: Stufe = Stufe.PLAIN
    notes: list[tuple[str, float | None]] = field(default_factory=list)
    heir: Konto | None = None


@dataclass
class Bank:
    accounts: dict[Name, Konto] = field(default_factory=dict)
    by_number: dict[int, tuple[bytes, ...]] = field(default_factory=dict)
    last: Literal["none", "deposit", "transfer"] = "none"


@dataclass(frozen=True)
class Deposit:
    name: Name
    amount: Cents
    note: str = ""

    def apply(self, bank: Bank) -> Cents:
        account = bank.accounts.setdefault(self.name, Konto(heir=Konto()))
        account.größe += self.amount
        account.stufe = Stufe.GOLD if account.größe > 100 else Stufe.PLAIN
        account.notes = [*account.notes[-19:], (self.note, self.amount / 3)]
        bank.by_number[self.amount % 3], bank.last = (self.name.encode(),), "deposit"
        return account.größe


@dataclass(frozen=True)
class Überweisung:
    source: Name
    target: Name
    amount: Cents

    def apply(self, bank: Bank) -> None:
        if self.target not in bank.accounts or bank.accounts.get(self.source, Konto()).größe < self.amount:
            raise ValueError(f"{self.source} cannot pay {self.amount} €")
        bank.accounts[self.source].größe -= self.amount
        bank.accounts[self.target].größe += self.amount
        bank.last = "transfer"


@dataclass(frozen=True)
class Balances:
    def query(self, bank: Bank) -> dict[Name, Cents]:
        return {name: each.größe for name, each in bank.accounts.items()}


def any_request(random: Random):
    first, second = random.choices(["ann", "bob", "żona"], k=2)
    amount = random.randint(1, 50)
    return random.choice([Deposit(first, amount, '"😀\\' * amount), Überweisung(first, second, amount), Balances()])
