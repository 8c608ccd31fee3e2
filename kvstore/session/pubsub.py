"""The commands with which clients listen to channels."""

from typing import Final

from kvstore.execution.errors import CommandError, wrong_arity
from kvstore.resp import replies
from kvstore.resp.text import ascii_lower
from kvstore.session.connection import Connection
from kvstore.session.subscriptions import Message

ALLOWED: Final = frozenset({"subscribe", "unsubscribe", "psubscribe", "punsubscribe", "ping", "quit", "reset"})
"""What a client of RESP2 may ask while it listens: anything else could not be told from messages."""

AFTER_EARLIER_REPLIES: Final = ALLOWED - {"ping", "quit", "reset"}
"""To subscribe, or not any more, waits for all answers before it: messages would overtake them."""


def check(connection: Connection, name: str) -> None:
    """Refuse what a client may not ask while it listens, and to listen when that is not sure to take effect."""
    if connection.queue is not None and name.endswith("subscribe"):
        raise CommandError(f"ERR {name.upper()} is not allowed in transactions")
    if connection.protocol == 2 and connection.subscription_count and name.partition("|")[0] not in ALLOWED:
        raise CommandError(
            f"ERR Can't execute '{name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in "
            "this context"
        )


def is_still_permitted(connection: Connection) -> bool:
    """Whether its user may still hear all that it listens to."""
    return all(
        connection.users.may(connection.user, command, *names)
        for command, kind in (("SUBSCRIBE", "s"), ("PSUBSCRIBE", "p"))
        if (names := connection.subscriptions.names(connection.id, kind))
    )


def encode_message(connection: Connection, message: Message) -> str:
    """A message, as its client is told of it."""
    _, channel, text, pattern = message
    words = ("message", channel, text) if pattern is None else ("pmessage", pattern, channel, text)
    return replies.push([replies.bulk(word) for word in words], connection.protocol)


def _confirmation(connection: Connection, kind: str, name: str | None) -> str:
    """What is listened to now, or no more, and how much that makes in all."""
    word = replies.bulk_or_null(name, connection.protocol)
    return replies.push([replies.bulk(kind), word, replies.integer(connection.subscription_count)], connection.protocol)


def subscribe(connection: Connection, arguments: tuple[str, ...]) -> str:
    """SUBSCRIBE channel [channel ...], and PSUBSCRIBE pattern [pattern ...]."""
    reply, kind = "", ascii_lower(arguments[0])
    for name in arguments[1:]:
        connection.subscription_count += connection.subscriptions.add(connection.id, kind[0], name)
        reply += _confirmation(connection, kind, name)
    return reply


def unsubscribe(connection: Connection, arguments: tuple[str, ...]) -> str:
    """UNSUBSCRIBE [channel ...], and PUNSUBSCRIBE [pattern ...]; without any, all."""
    reply, kind = "", ascii_lower(arguments[0])
    which = "p" if kind[0] == "p" else "s"
    for name in arguments[1:] or connection.subscriptions.names(connection.id, which):
        connection.subscription_count -= connection.subscriptions.remove(connection.id, which, name)
        reply += _confirmation(connection, kind, name)
    return reply or _confirmation(connection, kind, None)


def ping(connection: Connection, arguments: tuple[str, ...]) -> str:
    """PING [message], which looks like a message to a client of RESP2 that listens."""
    if len(arguments) > 2:
        raise wrong_arity("ping")
    if connection.protocol == 2 and connection.subscription_count:
        return replies.array([replies.bulk("pong"), replies.bulk("".join(arguments[1:]))])
    return replies.bulk(arguments[1]) if len(arguments) == 2 else "+PONG\r\n"


def channels(connection: Connection, arguments: tuple[str, ...]) -> str:
    """PUBSUB CHANNELS [pattern]."""
    if len(arguments) > 3:
        raise CommandError("ERR unknown subcommand or wrong number of arguments for 'CHANNELS'. Try PUBSUB HELP.")
    found = connection.subscriptions.channels(arguments[2] if len(arguments) == 3 else "*")
    return replies.array([replies.bulk(channel) for channel in found])


def numsub(connection: Connection, arguments: tuple[str, ...]) -> str:
    """PUBSUB NUMSUB [channel ...]."""
    counted = ((replies.bulk(each), replies.integer(connection.subscriptions.count(each))) for each in arguments[2:])
    return replies.array([word for pair in counted for word in pair])


def numpat(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - as all of them
    """PUBSUB NUMPAT."""
    return replies.integer(connection.subscriptions.patterns)
