"""Pub/sub on a resumable connection, which keeps a log position from which the next node replays its messages."""

import math
from collections.abc import Callable
from typing import Final

from client_failover.frames import text_of
from client_failover.link import MESSAGES, GiveUpError, Link, NextReply, Steps
from client_failover.subscriptions import Subscriptions
from protocol.resp.parser import Request

POSITION_INTERVAL_S: Final = 1.0
"""Seconds between a subscriber's requests for its log position. They also reveal a frozen node."""
MISSED: Final = "pub/sub messages may have been missed"


class GapError(Exception):
    """A node does not have the messages after a subscriber's position."""


class Subscriber:
    """The exchanges with a node about a connection's subscriptions. Each message goes to `deliver` once."""

    def __init__(self, link: Link, subscriptions: Subscriptions, deliver: Callable[[bytes], None]) -> None:
        self._link: Final = link
        self._subscriptions: Final = subscriptions
        self._deliver: Final = deliver
        self.position_due = math.inf

    def subscribe(self, request: Request, next_reply: NextReply) -> Steps[bytes]:
        """Subscribe or unsubscribe, and return the replies with the messages among them.

        They are held until there is a new position, so that the counted messages always belong to one set of
        subscriptions.
        """
        link, subscriptions, held, reply = self._link, self._subscriptions, list[bytes](), b""
        link.route_messages(held.append)
        link.send((request,))
        for _ in range(subscriptions.confirmations(request)):
            held.append(reply := (yield from next_reply()))
            if reply[:1] == b"-":
                break
        position = yield from self._ask_position(next_reply)
        frames = [frame for frame in held if not frame.startswith(MESSAGES) or subscriptions.is_new(frame)]
        if reply[:1] != b"-":
            subscriptions.record(request)
        self._advance(position)
        return b"".join(frames)

    def restore(self, next_reply: NextReply) -> Steps[None]:
        """Subscribe at a new node, and deliver the messages that were missed."""
        link, subscriptions, replayed = self._link, self._subscriptions, list[bytes]()
        if not link.has_notices or subscriptions.position is None:
            raise GiveUpError(f"{MISSED}: the nodes' release cannot resume subscriptions")
        link.route_messages(replayed.append, on_replay=replayed.clear)
        for request in subscriptions.requests():
            link.send((request,))
            for _ in range(subscriptions.confirmations(request)):
                if (reply := (yield from next_reply()))[:1] == b"-":
                    raise GiveUpError(f"{request[0].upper()} failed on a new connection: {text_of(reply)}")
        link.send((["SESSION", "MESSAGES", subscriptions.position],))
        if (reply := (yield from next_reply()))[:1] == b"-":
            raise GapError(text_of(reply).partition(" ")[2])
        subscriptions.restart()
        for message in replayed:
            self._on_message(message)
        self._advance(reply)

    def update_position(self, next_reply: NextReply) -> Steps[None]:
        """Ask for a newer position, because nodes keep only the latest entries."""
        self._advance((yield from self._ask_position(next_reply)) if self._subscriptions else None)

    def adopt_position(self, position: str, now: float) -> None:
        """Take a position that exactly the bytes received so far precede, if all their messages have been counted."""
        if self._link.on_message == self._on_message and not self._link.has_unread:
            self._subscriptions.advance(position)
            self.position_due = now + POSITION_INTERVAL_S

    def _ask_position(self, next_reply: NextReply) -> Steps[bytes | None]:
        if not self._link.has_notices:
            return None
        self._link.send((["SESSION", "MESSAGES"],))
        return (yield from next_reply())

    def _advance(self, position: bytes | None) -> None:
        self._subscriptions.advance(None if position is None or position[:1] == b"-" else text_of(position))
        self._link.route_messages(self._on_message if self._subscriptions else None)
        self.position_due = math.inf if position is None else self._link.now + POSITION_INTERVAL_S

    def _on_message(self, message: bytes) -> None:
        if self._subscriptions.is_new(message):
            self._deliver(message)
