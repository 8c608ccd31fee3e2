"""The choice of the moment at which a stopping proxy takes no further request from a client.

The best moment is when the client is idle, because some libraries resend a whole pipeline if a part of it has no
reply. A client that is never idle knows the replies that it lacks: those requests have not executed.

- A transaction that is still open after 9 s is cut, as it is by a killed proxy or any stop of Redis. ioredis sends its
  rest on the next connection, without the `WATCH` or `MULTI`; use a script if that would do harm.
- After a write, the proxy waits 0.5 s for more of its pipeline, so the reply can come 0.6 s late. A pipeline that
  pauses for longer, or takes over 3 s to arrive, is cut; resending all of it then repeats its start.
- If a pipeline writes and then blocks, the rest gets `UNAVAILABLE`.
"""

from typing import Final

from client_failover.commands import kind_of, timeout_of
from client_failover.sharing.proxied import ProxiedConnection
from typed_raft.proxy.activity import Activity
from typed_raft.proxy.clients import FREEING_S, Clients
from typed_raft.proxy.lifecycle import ENDED, LINGERING, OPEN, Event, Lifecycle, Peer
from typed_raft.proxy.pipeline_pieces import PipelinePieces

PAUSE_WAIT_S: Final = 1.0
PIECES_WAIT_S: Final = 3.0
PIPELINE_WAIT_S: Final = 7.0
GIVE_UP_S: Final = 9.0
"""Seconds for which a stopping proxy waits for a client to be idle; for further pieces of a pipeline; for the end of a
pipeline that is arriving; and for open transactions and the replies to the requests that it has taken.
"""


class GracefulStop:
    """The stop of one client. It exists only while the proxy stops."""

    def __init__(
        self, clients: Clients, core: ProxiedConnection, life: Lifecycle, activity: Activity, pieces: PipelinePieces
    ) -> None:
        self._clients: Final = clients
        self._core: Final = core
        self._life: Final = life
        self._activity: Final = activity
        self._pieces: Final = pieces

    @property
    def seconds(self) -> float:
        """The seconds since the proxy began to stop."""
        return self._clients.loop.time() - self._clients.drains_since

    @property
    def _has_recent_piece(self) -> bool:
        """True if another piece may follow shortly. After a small one, that matters only if a resend could write."""
        is_recent = self._pieces.may_be_continued and self._activity.has_recent_submit
        return is_recent and bool(self._pieces.is_large or self._core.requests or self._core.queue.may_follow_write)

    @property
    def awaits_piece(self) -> bool:
        """True while the proxy waits to see whether a pipeline continues."""
        return self._life.state is OPEN and self._has_recent_piece and self.seconds < PIECES_WAIT_S

    def is_at_boundary(self) -> bool:
        """Return True if now is a good moment, or no better one can be awaited."""
        core, seconds = self._core, self.seconds
        if core.queue.is_blocked and not self._activity.has_reply:
            return not core.ends_in_transaction()
        if seconds < PAUSE_WAIT_S and (core.requests or self._activity.is_new):
            return False
        if self.awaits_piece or (seconds < PIPELINE_WAIT_S and self._would_cut_pipeline()):
            return False
        return not core.ends_in_transaction()

    def _would_cut_pipeline(self) -> bool:
        """Return True if more input is on its way, or a short blocking command would be left without a reply."""
        timeouts = (timeout_of(request) for request in self._core.requests if kind_of(request) == "blocking")
        return (self._activity.is_sending and not self._core.queue.is_blocked) or any(
            timeout is not None and timeout.seconds < PIPELINE_WAIT_S for timeout in timeouts
        )

    def event(self) -> Event:
        """Return the event that ends the client's input now."""
        if self._core.state.reply_mode == "off":
            return Event.END  # such a client learns only from a reset that its writes are no longer taken
        return Event.CUT if self._activity.is_sending or self._has_recent_piece else Event.LINGER

    @property
    def only_frees_session(self) -> bool:
        """True if the client is gone, and its session is not worth a longer search for a node."""
        is_searching = self._core.node.is_in_outage and not self._core.requests
        return self._life.peer is Peer.GONE and is_searching and self.seconds >= FREEING_S

    @property
    def only_awaits_close(self) -> bool:
        """True if the client has been sent its last reply, and neither sends nor closes."""
        has_ended = self._life.state in {LINGERING, ENDED} and self._core.is_closed
        return self._life.peer is not Peer.GONE and has_ended and self._activity.is_quiet
