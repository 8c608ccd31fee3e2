"""A saga: a wallet refuses a charge by a call of its own, and the booking then undoes its step."""

from typed_raft import Replicated, command


class Booking(Replicated):
    """A seat, which is held while its payment is pending."""

    state: str = "free"

    @command
    def book(self, wallet: str, price: int) -> None:
        """Hold the seat, and ask the wallet to pay."""
        if self.state != "free":
            raise ValueError("taken")  # a client calls this command, and gets the exception
        self.state = "held"
        self.call_on(Wallet.charge, wallet, self.object_name, price)

    @command
    def settle(self, is_paid: bool) -> None:
        """Confirm or free the seat."""
        self.state = "booked" if is_paid else "free"


class Wallet(Replicated):
    """The money of one guest."""

    balance: int = 0

    @command
    def deposit(self, amount: int) -> None:
        """Add money."""
        self.balance += amount

    @command
    def charge(self, booking: str, price: int) -> None:
        """Pay if possible, and reply in either case. An exception would make the cluster retry the call."""
        is_paid = price <= self.balance
        if is_paid:
            self.balance -= price
        self.call_on(Booking.settle, booking, is_paid)
