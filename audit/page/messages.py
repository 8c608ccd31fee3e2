"""Matching of sent and received messages between replicas, for the arrows of the diagram."""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from audit.decoding.matching import NO_RECORD, Matching, Message
from audit.page.content import Content
from audit.reading.records import Located


def messages(located: Sequence[Located], contents: Sequence[Content], replicas: frozenset[str]) -> list[Message]:
    """Return all messages between `replicas` in sending order; those with no recorded send come last."""
    matching = Matching(replicas)
    found: list[Message | None] = []
    for position, (each, content) in enumerate(zip(located, contents, strict=True)):
        node, sent = each.record.node, content.sent
        matching.wrote(position, node)
        if sent is not None:
            # A send is identified by its record's logical clock, or by datagram number for third-party replicas.
            clock = each.record.clock if sent.clock < 0 else sent.clock
            matching.sent(position, node, clock, sent.dst, sent.kind)
        found += [matching.received(position, wire.src, wire.clock, node, wire.kind) for wire in content.received]
    known = [message for message in (*found, *matching.rest()) if message is not None]
    return sorted(known, key=lambda each: (each.send == NO_RECORD, each.send, each.receive == NO_RECORD, each.receive))


def causes(messages: Iterable[Message]) -> dict[int, list[int]]:
    """Map the position of each receive record to the positions of the send records of its messages."""
    found: dict[int, list[int]] = defaultdict(list)
    for message in messages:
        if NO_RECORD not in {message.send, message.receive}:
            found[message.receive].append(message.send)
    return found
