"""Clients of a node that follow the changes, or listen to what is published."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from commands.following import wish_of
from messages.address import Address
from messages.call import Call
from messages.gateway import Followed, Published, Skipped
from messages.ids import Instant, LogIndex
from messages.store import Follow
from resp import answers
from resp.text import folded
from serving.open_requests import OpenRequest
from sessions.session import Session
from sessions.subscriptions import Subscriptions

LOOKED_AFTER_S: Final = 3600.0
"""No timer is set for longer."""


NOBODY: Final = answers.integer(0)


class Following:
    """By connection, what the store is to tell, and until when its client waits for that."""

    def __init__(self, store: Address[Follow], sessions: Mapping[int, Session]) -> None:
        self._store: Final = store
        self._sessions: Final = sessions
        self.subscriptions: Final = Subscriptions()
        self._waiting: Final[dict[int, tuple[Follow, Instant]]] = {}

    def begin(self, request: OpenRequest, now: Instant) -> Instant:
        """A client wants to hear of what has changed; the answer is when to look after it."""
        connection, call = request.connection, request.call
        since, prefix, waits_ms = wish_of(call.arguments)
        follow = Follow(
            connection=connection,
            number=request.number,
            db=call.db,
            protocol=call.protocol,
            since=None if since is None else LogIndex(since),
            prefix=prefix,
            waits=waits_ms is not None,
        )
        lasts_s = math.inf if waits_ms == 0 else (waits_ms or 0) / 1000
        self._waiting[connection] = follow, Instant(now + lasts_s)
        self._store.tell(follow)
        return Instant(now + min(lasts_s, LOOKED_AFTER_S))

    def end(self, connection: int) -> None:
        """The client has gone; it is answered, and nobody hears it."""
        self.subscriptions.forget(connection)
        follow, _ = self._waiting.pop(connection, (None, None))
        if follow is not None and follow.waits:
            self._store.tell(replace(follow, waits=False))

    def stop_waiting(self, connection: int) -> bool:
        """Have the client's request answered now, as if it had timed out; False if it has none."""
        if connection not in self._waiting:
            return False
        follow, until = self._waiting[connection]
        if follow.waits:
            self._waiting[connection] = replace(follow, waits=False), until
            self._store.tell(replace(follow, waits=False))
        return True

    def told(self, message: Followed | Published | Skipped) -> Iterable[int]:
        """The store has told what has changed, or what was said; the connections that are to be sent something."""
        if isinstance(message, Skipped):
            return [connection for connection, session in self._sessions.items() if session.leave_if_listening()]
        if isinstance(message, Published):
            touched: dict[int, None] = {}
            for each in self.subscriptions.told(message.messages):
                self._sessions[each.connection].tell(each)
                touched[each.connection] = None
            return touched
        follow, _ = self._waiting.get(message.connection, (None, None))
        if follow is None or follow.number != message.number:
            return ()
        del self._waiting[message.connection]
        self._sessions[message.connection].answer(message.number, message.answer)
        return (message.connection,)

    def counted(self, call: Call) -> str:
        """What is answered to a call where the leader says 0: to PUBLISH, how many listen here."""
        if folded(call.arguments[0]) != "publish":
            return NOBODY
        return answers.integer(sum(1 for _ in self.subscriptions.told(((call.arguments[1], ""),))))

    @property
    def is_waited(self) -> bool:
        """Whether anybody waits for something to change."""
        return bool(self._waiting)

    def look(self, now: Instant) -> Instant | None:
        """Have those answered whose time is over; when it is for the next one."""
        for connection, (follow, until) in self._waiting.items():
            if follow.waits and until <= now:
                self._waiting[connection] = replace(follow, waits=False), until
                self._store.tell(replace(follow, waits=False))
        return min((until for follow, until in self._waiting.values() if follow.waits), default=None)
