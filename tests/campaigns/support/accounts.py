"""Accounts that are objects of their own, and move money by `call_on`."""

from typed_raft import Map, Replicated, command

OPENING_BALANCE = 1000


class Account(Replicated):
    """An account, with the numbers of the transfers that it has received."""

    balance: int = OPENING_BALANCE
    arrivals: Map[int, int]
    """The number of times that each transfer has arrived."""
    latest: Map[str, int]
    """The latest transfer from each sender."""
    overtaken: int = 0

    @command
    def create(self) -> None:
        """Store the balance, even if it is still the default."""
        self.balance += 0

    @command
    def pay(self, target: str, amount: int, number: int) -> None:
        """Send money. The call is made before the check, so a refusal must undo it."""
        self.call_on(Account.receive, target, self.object_name, amount, number)
        self.balance -= amount
        if self.balance < 0:
            raise ValueError("overdrawn")

    @command
    def pay_each(self, transfers: list[tuple[str, int, int]]) -> list[int]:
        """Send what the balance covers, and return the numbers of those transfers."""
        sent = []
        for target, amount, number in transfers:
            try:
                self.pay(target, amount, number)
            except ValueError:
                continue
            sent.append(number)
        return sent

    @command
    def receive(self, source: str, amount: int, number: int) -> None:
        """Take money."""
        self.balance += amount
        self.arrivals[number] = self.arrivals.get(number, 0) + 1
        self.overtaken += number < self.latest.get(source, 0)
        self.latest[source] = number
