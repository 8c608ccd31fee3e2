"""A replicated class with a bulk command whose nested commands can raise, for a test and a benchmark of its cost."""

from dataclasses import dataclass

from typed_raft import Map, Replicated, command

FEE = 5


@dataclass
class Account:
    """A row with a collection in it."""

    balance: int
    history: list[int]


class Bank(Replicated):
    """Numbered accounts."""

    accounts: Map[int, Account]

    @command
    def create(self, first: int, count: int, every: int) -> None:
        """Add accounts, of which one in `every` is empty."""
        for number in range(first, first + count):
            self.accounts[number] = Account(100 if (number + 1) % every else 0, [])

    @command
    def charge(self, account: Account) -> None:
        """Change the argument, and then check it."""
        account.balance -= FEE
        if account.balance < 0:
            raise ValueError("overdrawn")

    @command
    def charge_key(self, number: int) -> None:
        """Check an account, and then change it."""
        if self.accounts[number].balance < FEE:
            raise ValueError("overdrawn")
        self.accounts[number].balance -= FEE

    @command
    def charge_all(self, *, by_key: bool) -> int:
        """Charge each account, and return the number of refusals."""
        refused = 0
        for number in self.accounts:
            try:
                self.charge_key(number) if by_key else self.charge(self.accounts[number])
            except ValueError:
                refused += 1
        return refused
