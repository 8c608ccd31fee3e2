"""Bugs in reading datagrams from the socket."""

from typing import Final

from tests.mutants.mutant import Mutant

TRANSPORT: Final = (
    Mutant(
        name="checksum-ignored",
        file="actors/socket_reader.py",
        right="elif not stamp and not isinstance(decoded, FromClient):",
        wrong="elif False:",
        bug="A datagram that was damaged in transit is accepted if it still parses.",
        shows="An entry arrives with another value, and the replicas diverge permanently.",
    ),
    Mutant(
        name="datagrams-beyond-one-batch-dropped",
        file="actors/socket_reader.py",
        right="        for payload, stamp in zip(message.payloads, stamps, strict=True):\n",
        wrong="        for payload, stamp in zip(message.payloads[:64], stamps):\n",
        bug="Only one batch of datagrams is read from the socket, and the rest is dropped.",
        shows="In a burst, client requests are lost, and never get a reply.",
    ),
    Mutant(
        name="requests-in-a-mixed-batch-dropped",
        file="actors/socket_reader.py",
        right="requests=tuple(requests)",
        wrong="requests=() if peers else tuple(requests)",
        bug="Client requests that arrive together with peer messages are dropped.",
        shows="Their clients wait forever.",
    ),
)
