"""Version 1 of the class of the campaign `object-versions`, and the methods that no version changes."""

from dataclasses import dataclass
from decimal import Decimal

from typed_raft import Map, Replicated, command, query


@dataclass
class Seat:
    """A seat with a price in euros."""

    price: Decimal
    guest: str = ""


def seat_of(number: int) -> Seat:
    """Return the seat that belongs under a number."""
    return Seat(Decimal(number) / 4, f"guest {number}")


class Holds(Replicated):
    """Holds that end by a timer. `ended` counts the runs of each one's timer."""

    ended: Map[int, int]

    def end(self, ticket: int) -> None:
        """Count the end of a hold."""
        self.ended[ticket] = self.ended.get(ticket, 0) + 1


class Hall(Holds):
    """Seats by number."""

    seats: Map[int, Seat]

    @command
    def book(self, number: int, seat: Seat) -> None:
        """Store a seat."""
        self.seats[number] = seat

    @command
    def fill(self, count: int) -> None:
        """Store the first seats."""
        self.seats.update((number, seat_of(number)) for number in range(count))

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
        self.call_later(seconds, self.release, ticket)

    @command
    def release(self, ticket: int) -> None:
        """End a hold."""
        self.end(ticket)
