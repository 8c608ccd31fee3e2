"""Seat reservations with an invariant: no seat is sold twice, and a party gets all of its seats or none.

typed-raft start data --objects seat_reservation
python seat_reservation.py 127.0.0.1:7001 ann A1 A2
"""

import sys

import typed_raft
from typed_raft import Map, Replicated, command, query


class SeatTakenError(Exception):
    """Another guest has the seat."""


class Theatre(Replicated):
    """The seats of one show. The two maps always agree, because a command changes both or neither."""

    guests: Map[str, str]
    bookings: Map[str, list[str]]

    @command
    def reserve(self, guest: str, seats: list[str]) -> list[str]:
        """Reserve seats, and return all that the guest now has."""
        for seat in seats:
            if seat in self.guests:
                raise SeatTakenError(f"{seat} is taken")  # this also frees the seats before it
            self.guests[seat] = guest
            self.bookings.setdefault(guest, []).append(seat)
        return self.bookings.get(guest, [])

    @command
    def cancel(self, guest: str) -> None:
        """Free a guest's seats."""
        for seat in self.bookings.pop(guest, []):
            del self.guests[seat]

    @query
    def guest_in(self, seat: str) -> str | None:
        """Return the guest that has a seat, if any."""
        return self.guests.get(seat)


def main(addresses: str, guest: str, *seats: str) -> None:
    """Reserve seats for tonight's show."""
    with typed_raft.connect(addresses) as store:
        try:
            print(guest, "has", *Theatre.open(store, "tonight").reserve(guest, list(seats)))
        except SeatTakenError as error:
            sys.exit(f"Sorry, {error}.")


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
