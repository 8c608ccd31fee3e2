"""A payment from one object to another, which takes effect exactly once.

python accounts.py   # prints 7 13
"""

from typed_raft import Replicated, command


class Account(Replicated):
    """The money of one person."""

    balance: int = 10

    @command
    def pay(self, payee: str, amount: int) -> None:
        """Take the amount out, and send it to the payee."""
        if amount > self.balance:
            raise ValueError("overdrawn")
        self.balance -= amount
        self.call_on(Account.receive, payee, amount)

    @command
    def receive(self, amount: int) -> None:
        """Add the amount. This runs after `pay` has committed."""
        self.balance += amount


if __name__ == "__main__":
    ann = Account.local("ann")
    bob = Account.local("bob", beside=ann)
    ann.pay("bob", 3)
    ann.advance_time(0)  # delivers the call
    print(ann.balance, bob.balance)
