"""Version 3 of the class of the campaign `object-versions`: it adds a field, sorts the Map and renames a method."""

from dataclasses import dataclass

from tests.campaigns.support.hall_1 import Holds
from tests.campaigns.support.hall_2 import MIGRATIONS
from typed_raft import Rename, SortedMap, command, query


@dataclass
class Seat:
    """A seat with a price in cents."""

    price: int
    customer: str = ""
    is_paid: bool = False


def seat_of(number: int) -> Seat:
    """Return the seat that belongs under a number."""
    return Seat(25 * number, f"guest {number}")


class Hall(Holds, migrations=[*MIGRATIONS, Rename("expire", "lapse")]):
    """Seats by number."""

    seats: SortedMap[int, Seat]

    @command
    def book(self, number: int, seat: Seat) -> None:
        """Store a seat."""
        self.seats[number] = seat

    @command
    def pay(self, number: int) -> None:
        """Note a payment."""
        self.seats[number].is_paid = True

    @query
    def look(self, number: int) -> Seat:
        """Return a seat."""
        return self.seats[number]

    @query
    def count(self) -> int:
        """Count the seats by iterating over them."""
        return sum(1 for _ in self.seats)

    @command
    def hold(self, ticket: int, seconds: float) -> None:
        """Begin a hold."""
        self.call_later(seconds, self.lapse, ticket)

    @command
    def lapse(self, ticket: int) -> None:
        """End a hold."""
        self.end(ticket)
