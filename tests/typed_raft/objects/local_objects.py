"""Local objects with a field of any type, and the hashes that a local object stores."""

from typed_raft import Map, Replicated, command


def holder_of(annotation, kind=Map, key=int):
    """Return an object, and a function that runs a function on it inside a command."""
    inbox = []

    class Holder(Replicated):
        rows: kind[key, annotation]
        plain: list[annotation] = []  # noqa: RUF012  # every object gets a copy

        @command
        def run(self) -> None:
            inbox[0] = inbox[0](self)

    def inside(function):
        inbox[:] = [function]
        holder.run()
        return inbox[0]

    return (holder := Holder.local()), inside


def hashes(shop):
    return shop._replicated_access.connection.store.hashes
