"""The timing of one client's requests and replies, from which the proxy infers what that client is doing.

It counts ticks instead of seconds, so that a proxy that was short of processor time does not blame its clients.
"""

from typing import Final

from typed_raft.proxy.client_input import ClientInput
from typed_raft.proxy.clients import Clients

QUIET_TICKS: Final = 10
"""Ticks after which the proxy expects nothing more from a new or a silent client."""
PIECE_TICKS: Final = 6
"""Ticks (at least 0.5 s) within which the next piece of a pipeline arrives."""
TIMED_OUT_TICKS: Final = 4
"""Ticks without a reply after which a client that disconnects counts as timed out."""
RESUMED_TICKS: Final = 2
"""Ticks within which input that was held back arrives, once its socket is read again."""


class Activity:
    """The ticks of the latest events of one connection."""

    def __init__(self, clients: Clients, held: ClientInput) -> None:
        self._clients: Final = clients
        self._input: Final = held
        self._connected_at: Final = clients.ticks
        self._active_at = self._submitted_at = self._waits_since = self._reads_since = clients.ticks
        self.silent_since = clients.loop.time()
        """The time since which the client has waited for its next reply. Ticks are too inexact for its timeout."""
        self.has_reply = False
        """True if a request has had its reply since the client last had all replies."""

    def note_sign_of_life(self) -> None:
        """Note that the client has sent or read something."""
        self._active_at = self._clients.ticks

    def note_input(self, *, had_all_replies: bool) -> None:
        """Note input that is going to be executed."""
        self._active_at = self._clients.ticks
        if had_all_replies:
            self._waits_since, self.has_reply = self._active_at, False
            self.silent_since = self._clients.loop.time()

    def note_submit(self) -> None:
        """Note that a piece of input has gone to the session."""
        self._submitted_at = self._clients.ticks

    def note_reply(self) -> None:
        """Note that the oldest request has had its reply."""
        self._active_at = self._waits_since = self._clients.ticks
        self.silent_since, self.has_reply = self._clients.loop.time(), True

    def note_exchange(self, sent_at: float, sent_tick: int, reply_tick: int | None) -> None:
        """Note an earlier request that found all others answered, and its reply, if any."""
        self._submitted_at, self.silent_since, self.has_reply = sent_tick, sent_at, reply_tick is not None
        self._active_at = self._waits_since = sent_tick if reply_tick is None else reply_tick

    def note_writing_resumed(self) -> None:
        """Note that the client reads again. Until now, it has not waited for a reply."""
        self._waits_since = self._clients.ticks

    def note_reading_switched(self) -> None:
        """Note that the proxy has paused or resumed reading the socket."""
        self._reads_since = self._clients.ticks

    @property
    def silent_ticks(self) -> int:
        """The ticks since the last sign of life, or the last reply."""
        return self._clients.ticks - self._active_at

    @property
    def is_quiet(self) -> bool:
        """True if no further input is expected."""
        return self.silent_ticks >= QUIET_TICKS

    @property
    def is_new(self) -> bool:
        """True if the client's first request may still be on its way."""
        return self._clients.ticks - self._connected_at < QUIET_TICKS

    @property
    def has_waited(self) -> bool:
        """True if the oldest request has had no reply for so long that the client may time out."""
        return self._clients.ticks - self._waits_since >= TIMED_OUT_TICKS

    @property
    def was_read_throughout(self) -> bool:
        """True if an end of the connection is recent. Otherwise it may have waited behind input that was held back."""
        return self._clients.ticks - self._reads_since >= TIMED_OUT_TICKS

    @property
    def has_recent_submit(self) -> bool:
        """True if the next piece of a pipeline is not overdue."""
        return self._clients.ticks - self._submitted_at < PIECE_TICKS

    @property
    def is_sending(self) -> bool:
        """True if more input is waiting, or on its way."""
        was_held_back = self._connected_at < self._reads_since > self._clients.ticks - RESUMED_TICKS
        return bool(self._input.backlog_bytes or was_held_back or (self._input.incomplete_bytes and not self.is_quiet))

    @property
    def may_send_more(self) -> bool:
        """True also in what may be a pause between two pieces of a pipeline."""
        return self.is_sending or (self._input.pieces.is_large and not self.is_quiet)
