"""The proxy's replies to requests that it does not execute.

A closed connection means something else to each library: ioredis sends a transaction again without its WATCH. So each
request gets a reply, which follows those of a Redis that is loading its data:

- `LOADING` invites a resend. redis-py resends the whole pipeline, and go-redis the command; most others report it.
- The commands with which a library sets up its connection succeed (`client_failover.sharing.handshake`).
- MULTI, DISCARD and UNWATCH succeed, so the client and the proxy agree on where a transaction begins and ends. After
  an error for MULTI, go-redis would also leave the other replies unread.
- The EXEC of a watching client never gets `LOADING`, because a resend would lack the WATCH.
- A subscription never gets `LOADING`, as in Redis: ioredis 5 would crash, or never subscribe again. If it cannot wait
  for the cluster, the connection ends without a reply, as that of every subscriber does.
"""

from typing import Final, Literal

from client_failover.commands import is_bare, kind_of
from client_failover.frames import error_reply
from client_failover.sharing.handshake import handshake_reply
from client_failover.state import ConnectionState
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

SENDING_S: Final = 5.0
"""Maximum seconds for which a refusal lasts because its client never pauses."""
DEPENDENTS_S: Final = 1.0
"""Seconds for which a connection stays open after a refused SELECT or login, to refuse the requests that rely on it."""

_OK: Final = b"+OK\r\n"
_ABORTED: Final = error_reply("EXECABORT Transaction discarded because of previous errors.")


class Refusal:
    """The replies to one client after a failure. They keep the transaction in `state` up to date.

    With `invites_resend`, nothing in the client's pipeline has written, or is in doubt. With `answers_handshake`, the
    client needs no further login, and its connection continues. An open transaction has `timeout_s` from `now` to end.
    """

    def __init__(
        self,
        state: ConnectionState,
        reason: str,
        *,
        invites_resend: bool,
        answers_handshake: bool,
        now: float,
        timeout_s: float,
    ) -> None:
        self._began_at: Final = now
        self._transaction_s: Final = max(timeout_s, SENDING_S)
        self._dependents_s = DEPENDENTS_S
        self._answers_handshake: Final = answers_handshake
        self.is_handshake = answers_handshake and invites_resend
        """True while the proxy has answered all requests by itself, and refused none."""
        self._state: Final = state
        self.reason: Final = reason
        self.invites_resend: Final = invites_resend
        code = "LOADING" if invites_resend else "UNAVAILABLE"
        self.error = error_reply(f"{code} {reason}; the command was not executed")
        """Empty once no further request gets a reply."""
        self.ends_connection = any(map(_affects_later_requests, state.transaction or ()))
        """True if no further request may execute on this connection, as after a refused login."""

    def note_session_closed(self) -> None:
        """End the connection with this pipeline."""
        self.ends_connection, self._dependents_s = True, 0.0

    def next_step(self, now: float, *, closes_by: float, may_send_more: bool) -> Literal["refuse", "resume", "close"]:
        """Return what to do with the connection, now that all its input has a reply.

        It is not closed in a transaction, if possible: the client would send the rest of that on its next connection.
        """
        if may_send_more:
            if now < self._began_at + SENDING_S:
                return "refuse"
            self.ends_connection |= self.invites_resend  # the rest would execute again with the resend
        if not self.ends_connection:
            return "resume"
        wait_s = self._transaction_s if self._state.is_in_transaction else self._dependents_s
        return "close" if now >= min(self._began_at + wait_s, closes_by) else "refuse"

    def reply_to(self, request: Request) -> bytes:
        """Return the reply to the client's next request."""
        if self._may_answer(request) and (reply := handshake_reply(request, self._state)) is not None:
            return reply.encode("latin-1")
        self.is_handshake = False
        return self._refuse(request)

    def _may_answer(self, request: Request) -> bool:
        """Return False also for a SELECT after a refused request, whose resend would then use the wrong database."""
        is_open = self._answers_handshake and not self.ends_connection and self._state.transaction is None
        return is_open and (self.is_handshake or not _affects_later_requests(request))

    def _refuse(self, request: Request) -> bytes:
        state, name = self._state, ascii_lower(request[0])
        self.ends_connection |= _affects_later_requests(request)
        if not self.error or (self.invites_resend and kind_of(request) == "subscribe" and not state.is_in_transaction):
            self.error = b""
            return b""
        if name == "quit":
            state.end_transaction()
            return _OK
        if state.transaction is not None:
            return self._reply_in_transaction(request)
        if is_bare(request, "multi") or is_bare(request, "unwatch"):
            state.record(request)
            return _OK
        if name == "watch":
            state.note_refused_watch()
        return self.error

    def _reply_in_transaction(self, request: Request) -> bytes:
        state = self._state
        if is_bare(request, "discard"):
            reply = _OK
        elif not is_bare(request, "exec"):
            state.enqueue(request, is_rejected=True)
            return self.error
        elif state.is_aborted:
            reply = _ABORTED
        else:
            reply = state.lost_watch_reply if state.is_watching and self.invites_resend else self.error
        state.end_transaction()
        return reply


def _affects_later_requests(request: Request) -> bool:
    """Return True for a command that sets the login, the database or the mode of its connection."""
    name, kind = ascii_lower(request[0]), kind_of(request)
    if name == "client" and kind == "state":
        return ascii_lower(request[1]) == "tracking"
    return kind in {"state", "subscribe", "local"} and name not in {"discard", "multi", "unwatch", "watch"}
