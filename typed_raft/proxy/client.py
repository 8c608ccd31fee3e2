"""One client's connection to the proxy: takes its requests, sends its replies, and ends it at a safe point."""

import asyncio
import math
import socket
from contextlib import suppress
from enum import Enum, IntEnum, auto
from functools import partial
from typing import Final

from failover_client.commands import kind_of, timeout_of
from failover_client.connection import Errand, Phase
from failover_client.frames import error_reply
from failover_client.link import OutageError
from failover_client.nodes import SocketAddress
from failover_client.sharing.pops import may_take_elements
from failover_client.sharing.proxied import STOPPING, ProxiedDriver
from failover_client.sharing.refusal import Refusal
from kvstore.resp.parser import UNAUTHENTICATED_LIMITS, Request
from kvstore.resp.text import ascii_lower
from server.net.bind import set_accepted_options
from server.net.hello import IS_PROXY, MAGIC, encode_hello
from server.net.hello import Refusal as HelloRefusal
from typed_raft.driver.sockets import READ_BYTES, with_small_reads
from typed_raft.proxy import keepalive
from typed_raft.proxy.client_input import ClientInput
from typed_raft.proxy.clients import FREEING_S, Clients

QUEUED_BYTES: Final = 2**20
"""Memory of a client's unanswered requests above which no more of its input is parsed."""
LOGIN_SLICE_BYTES: Final = 1024
"""Maximum input that is parsed at a time before a client's login."""
STALLED_TICKS: Final = 100
"""Ticks without a reply after which a client is disconnected, if it does not read and no more input can be buffered."""
UNREAD_BYTES: Final = 2**20
"""Size of a client's unread replies at which nothing more is read from its node."""
LINGER_S: Final = 5.0
"""Maximum seconds for which input is discarded after the last reply. A client that is reset might not read that."""
DEPENDENTS_S: Final = 1.0
"""Seconds for which a connection stays open after a refused SELECT or login, to refuse the requests that rely on it."""
QUIET_TICKS: Final = 10
"""Ticks after which a stopping proxy expects nothing more from a new or a silent client."""
PIECE_TICKS: Final = 6
PIECES_WAIT_S: Final = 3.0
"""Ticks (at least 0.5 s) for which a stopping proxy waits for the next piece; and seconds for all such waits."""
PAUSE_WAIT_S: Final = 1.0
PIPELINE_WAIT_S: Final = 7.0
GIVE_UP_S: Final = 9.0
"""Seconds for which a stopping proxy waits for a client to be idle; for the end of a pipeline;
and for open transactions and the replies to the requests that it has taken.
"""
REJECTED_S: Final = 1.0
"""Seconds after which a rejected connection is dropped. With TLS, closing it would wait 30 s for the client."""
TIMED_OUT_TICKS: Final = 4
"""Ticks without a reply after which a client that disconnects counts as timed out. Ticks are counted instead of
seconds, so that a proxy that was short of processor time does not mistake a client that sends and leaves for one.
"""
RESUMED_TICKS: Final = 2
"""Ticks within which input that was held back arrives, once its socket is read again."""

_LONG_PIPELINE: Final = "it sends requests without reading replies; use shorter pipelines, or raise --buffers"


class Input(IntEnum):
    """The proxy's handling of a client's input. It may skip states, and moves back only from REFUSING to OPEN."""

    NEW = auto()
    """No byte has arrived."""
    OPEN = auto()
    REFUSING = auto()
    """Input gets errors: it may be the rest of a pipeline or of a transaction that has failed."""
    LINGERING = auto()
    """Input is discarded, and the socket stays open after the last reply, which a reset could destroy."""
    ENDED = auto()


class Peer(Enum):
    """The client's side of its socket: CONNECTED -> HALF_CLOSED -> GONE, or CONNECTED -> GONE."""

    CONNECTED = auto()
    HALF_CLOSED = auto()
    """The client sends nothing more. Its backlog is still executed."""
    GONE = auto()


_OPEN, _REFUSING, _CONNECTED, _GONE = Input.OPEN, Input.REFUSING, Peer.CONNECTED, Peer.GONE
"""Globals for the path of every request, because Python 3.11 takes 0.1 µs to look up a member of an enum."""


class Client(asyncio.Protocol):
    """One client's connection to the proxy."""

    def __init__(self, clients: Clients) -> None:
        self._clients: Final = clients
        self._counters: Final = clients.counters
        self._driver: Final = ProxiedDriver(self, clients.hub)
        self._core: Final = self._driver.core
        self._input: Final = ClientInput()
        self._transport: asyncio.Transport
        self.peer = ""
        self.buffered_bytes = 0
        self._state, self._peer = Input.NEW, Peer.CONNECTED
        self._will_parse = self._will_keep_alive = False
        self._silent_since = clients.loop.time()
        """The time since which the client has waited for its next reply. Ticks are too inexact for its timeout."""
        self._refuses_since = math.inf
        self._withheld = b""
        self._answered = self._unsent_at_check = self._pushes = 0
        self._pipeline_start = 0
        """The number of requests before those that the client has sent since it last had all its replies."""
        self._connected_at = self._active_at = self._parsed_at = clients.ticks
        """The ticks of the connection's start, of its last reply or input, and of the last input that was taken."""
        self._waits_since = self._reads_since = clients.ticks
        """The ticks since which the oldest unanswered request has been the oldest, and the socket has been read."""

    @property
    def is_authenticated(self) -> bool:
        """True if a node has accepted the client's login, or needs none."""
        return self._core.node.is_authenticated

    @property
    def takes_input(self) -> bool:
        """True until the last request has been taken."""
        return self._state <= Input.OPEN

    @property
    def _is_reading(self) -> bool:
        return self not in self._clients.throttled

    @property
    def _is_stalled(self) -> bool:
        """True if the client reads, but its oldest request has had no reply for so long that it may time out."""
        has_waited = self._clients.ticks - self._waits_since >= TIMED_OUT_TICKS
        return has_waited and bool(self._core.requests or self._input.backlog_bytes) and not self._driver.is_paused

    @property
    def _is_quiet(self) -> bool:
        return self._clients.ticks - self._active_at >= QUIET_TICKS

    @property
    def _is_sending(self) -> bool:
        """True if more input is waiting, or on its way."""
        was_held_back = self._connected_at < self._reads_since > self._clients.ticks - RESUMED_TICKS
        return bool(self._input.backlog_bytes or was_held_back or (self._input.incomplete_bytes and not self._is_quiet))

    @property
    def _may_send_more(self) -> bool:
        """True also in what may be a pause between two pieces of a pipeline."""
        return self._is_sending or (self._input.pieces.is_large and not self._is_quiet)

    @property
    def _has_recent_piece(self) -> bool:
        """True if another piece may follow shortly. After a small one, that matters only if a resend could write."""
        pieces, core = self._input.pieces, self._core
        is_recent = pieces.may_be_continued and self._clients.ticks - self._parsed_at < PIECE_TICKS
        return is_recent and bool(pieces.is_large or core.requests or core.queue.may_follow_write)

    @property
    def _awaits_piece(self) -> bool:
        """True while a stopping proxy waits to see whether a pipeline continues.

        The last byte of the replies is withheld meanwhile, so that the client cannot begin its next pipeline.
        """
        seconds = self._clients.loop.time() - self._clients.drains_since
        return self._has_recent_piece and self.takes_input and 0 <= seconds < PIECES_WAIT_S

    def _end_input(self, state: Input = Input.ENDED) -> None:
        """Take no further request, and free the backlog."""
        if self._state < Input.LINGERING:
            self._state = state if self._peer is Peer.CONNECTED else Input.ENDED
        self._input.discard()

    # --- the client's socket -----------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Accept the client, or reply with the reason why not."""
        self._transport = with_small_reads(transport)
        address = transport.get_extra_info("peername")
        self.peer = f"{address[0]}:{address[1]}" if isinstance(address, tuple) else "a client of the Unix socket"
        if isinstance(address, tuple):
            set_accepted_options(transport.get_extra_info("socket"))
        clients = self._clients
        is_full = len(clients.open) >= clients.settings.clients_max
        if error := "ERR max number of clients reached" if is_full else clients.denial():
            clients.note_rejected(clients.limit if is_full else error.partition(" ")[2])
            self._state, self._peer = Input.ENDED, Peer.GONE
            self._transport.write(error_reply(error))
            self._transport.close()
            clients.loop.call_at(clients.loop.time() + REJECTED_S, self._drop_socket)
        else:
            self._counters.connections += 1
            clients.open.add(self)
            self._transport.set_write_buffer_limits(UNREAD_BYTES)
            if hasattr(transport, "set_read_buffer_limits"):  # TLS would read 256 kB ahead, also during a pause
                transport.set_read_buffer_limits(READ_BYTES // 2)
            self.on_progress()

    def data_received(self, data: bytes) -> None:
        """Parse requests, and pass them to the client's session."""
        if self._state is not _OPEN:
            if self._state is _REFUSING:
                self._input.add(data)
                self._parse()
                return
            if not self.takes_input:
                if self._transport.can_write_eof():  # a TLS client cannot be told to stop sending
                    self._active_at = self._clients.ticks
                return
            if data.startswith(MAGIC):
                self._refuse_hello()
                return
        self._state, self._active_at = _OPEN, self._clients.ticks
        if not (self._core.requests or self._input.backlog_bytes):
            self._waits_since, self._pipeline_start = self._active_at, self._core.queue.submitted
            self._silent_since = self._clients.loop.time()
        held = self._input
        held.lacks_reply = bool(self._core.requests or self._withheld)
        if self._core.node.is_authenticated and not (held.backlog_bytes or held.parsed_bytes or self._driver.is_paused):
            self._submit(*held.parse_piece(data))  # the usual case: nothing precedes it
        else:
            held.add(data)
            self._parse()

    def _parse(self) -> None:
        """Pass the next piece of the backlog to the session, if the session can take it."""
        if not self._may_parse():
            self.on_progress()
            return
        take = self._refuse if self._state is _REFUSING else self._submit
        take(*self._input.parse(READ_BYTES if self._core.node.is_authenticated else LOGIN_SLICE_BYTES))

    def _submit(self, requests: list[Request], error: str) -> None:
        self._counters.requests += len(requests)
        self._parsed_at = self._clients.ticks
        self._core.queue.may_continue_pipeline = self._input.may_continue
        if error:
            self._reject(requests, error)
        else:
            self._driver.submit(requests)
            if requests:  # the first bytes of a request do not show whether its piece is large
                self._core.queue.is_pipeline_open = self._input.is_open

    def _refuse(self, requests: list[Request], error: str) -> None:
        self._active_at = self._clients.ticks
        self.deliver(self._core.refuse(requests))
        if error:
            self._end_refusing()
        self.on_progress()

    def _continue_parsing(self) -> None:
        self._will_parse = False
        self._parse()

    def _may_parse(self) -> bool:
        """Return True if the backlog may be parsed now. After the login, a single request is parsed to its end."""
        if not self._input.backlog_bytes or self._driver.is_paused:
            return False
        if self._state is _REFUSING:
            return self in self._clients.refusing
        if self._core.node.is_authenticated:
            return self._input.parsed_bytes <= QUEUED_BYTES or not self._core.requests
        return self._input.parsed_bytes <= UNAUTHENTICATED_LIMITS.request_bytes_max

    def _reject(self, requests: list[Request], error: str) -> None:
        """End the input with the valid `requests`, and then a protocol error."""
        self._end_input(Input.LINGERING)
        self._driver.submit(requests)
        self._driver.end(f"ERR Protocol error: {error}")

    def _refuse_hello(self) -> None:
        """Reply in the nodes' own protocol to `backup`, `archive` or a joining node."""
        self._end_input(Input.LINGERING)
        self._transport.write(encode_hello(HelloRefusal(reason=IS_PROXY)))
        self._driver.end()

    def eof_received(self) -> bool:
        """Finish the requests of a client that has closed its sending side. TLS cannot reply after that."""
        self._on_departure(Peer.HALF_CLOSED)
        is_over = self._state is Input.LINGERING and not self._core.requests
        if self._state is Input.LINGERING:
            self._state = Input.ENDED
        return not is_over and self._transport.can_write_eof()

    def connection_lost(self, exc: Exception | None) -> None:
        """Finish the requests of a client that is gone, as Redis does, and free its session."""
        del exc
        self._on_departure(Peer.GONE)
        self._driver.set_paused(False)
        self.on_progress()

    def _on_departure(self, peer: Peer) -> None:
        """End the input. A client that has waited in vain has timed out, so its requests are not sent again.

        It may resend them itself. That is a new request: another client can send the same words for its own reasons.
        """
        clients, core = self._clients, self._core
        has_waited = self._is_stalled and clients.ticks - self._reads_since >= TIMED_OUT_TICKS
        expects_replies = self._state is not Input.ENDED and core.state.reply_mode == "on" and not core.queue.is_blocked
        has_timed_out = has_waited and expects_replies and self._peer is Peer.CONNECTED and core.phase < Phase.CLOSED
        self._peer = Peer.GONE if self._peer is Peer.GONE else peer
        core.note_departure(partial(clients.report_fate, self.peer))
        if has_timed_out and (
            self._input.backlog_bytes or any(kind_of(each) in {"write", "exec"} for each in core.requests)
        ):
            self._counters.timed_out += 1
            text = (
                f"{self.peer} disconnected while its write waited; if it resends the write, that may execute twice. "
                "Set the client's timeout 5 s above --timeout."
            )
            clients.warn("client.timed_out", text, client=self.peer)
            self._end_input()
            core.withdraw()
            if any(map(may_take_elements, (*core.requests, *(core.state.transaction or ())))):
                core.cancel_run()
            self._driver.end()
        self.on_progress()

    def check(self) -> None:
        """Disconnect the client if it and the proxy each wait for the other to read, or if no client may be served."""
        clients = self._clients
        if not self._is_reading:
            self.on_progress()  # an eviction may have made room for its backlog
        if self._driver.is_paused and (unsent := self._unsent_bytes()) != self._unsent_at_check:
            self._unsent_at_check, self._active_at = unsent, clients.ticks  # it reads, if only slowly
        if self._driver.is_paused and not self._is_reading and clients.ticks - self._active_at > STALLED_TICKS:
            clients.evict(self, _LONG_PIPELINE)
        elif self.takes_input and (denial := clients.denial()):
            clients.warn("client.failed", f"Disconnecting {self.peer}: {denial}.", client=self.peer, reason=denial)
            self._end()
        elif self._core.is_done:  # possibly after an error, which skips the usual report
            self.on_progress()
        elif self._is_stalled and clients.settings.sends_keepalives and not self._will_keep_alive:
            self._keep_alive()

    def _keep_alive(self) -> None:
        """Restart the timeout of a client whose write waits, if that is due, and set a timer for the next time."""
        loop, self._will_keep_alive = self._clients.loop, False
        if self._peer is not _CONNECTED or self._withheld or self._driver.is_paused or self._transport.is_closing():
            return
        now, due = loop.time(), keepalive.first_push_at(self._core, self._silent_since)
        if due <= now and self._pushes < keepalive.PUSHES_MAX:
            self._pushes += 1
            self._transport.write(keepalive.PUSH)
            due = now + keepalive.INTERVAL_S
        if now < due < math.inf:
            self._will_keep_alive = True
            loop.call_at(min(due, now + keepalive.INTERVAL_S), self._keep_alive)

    def stop_trying(self, address: SocketAddress) -> None:
        """Move a new connection on from a node that another connection has seen fail."""
        if self._core.requests and not self._core.node.is_authenticated and self._core.link.address == address:
            self._driver.on_loss("no reply in time")

    def drain(self) -> None:
        """Take the next step towards closing the connection, while the proxy stops."""
        core, seconds = self._core, self._clients.loop.time() - self._clients.drains_since
        self.on_progress()
        if not self._awaits_piece:
            self._send_withheld()
        if seconds >= GIVE_UP_S:
            if self.takes_input and self._ends_in_transaction():
                text = f"Disconnected {self.peer} in a transaction; its library may send the rest without its start."
                self._clients.warn("client.failed", text, client=self.peer, reason=STOPPING)
            self._stop_taking()
            if core.requests:
                core.interrupt(OutageError(STOPPING))
                self._driver.tick()
        if self._peer is Peer.GONE:
            if seconds >= FREEING_S and not core.requests and core.node.is_in_outage:
                self.abort()  # it looks for a node only to free its session
        elif self._state > _REFUSING and core.phase >= Phase.CLOSED and self._is_quiet and not self._unsent_bytes():
            if not self._transport.is_closing():
                self._transport.close()
            with suppress(AttributeError, OSError):  # TLS would wait for a close_notify, which no idle client sends
                self._transport.get_extra_info("socket").shutdown(socket.SHUT_RD)

    def pause_writing(self) -> None:
        """Stop reading from the node while the client does not read."""
        self._driver.set_paused(True)

    def resume_writing(self) -> None:
        """Continue reading from the node."""
        self._waits_since = self._clients.ticks
        self._driver.set_paused(False)

    def abort(self) -> None:
        """Drop the connection and its buffers. Requests that have not started are not executed."""
        self._state, self._peer = Input.ENDED, Peer.GONE
        self._input.discard()
        self._drop_socket()
        self._core.abandon()
        self._driver.end()

    def fail(self, error: Exception) -> None:
        """End the client after an unexpected error."""
        if self in self._clients.open:
            self._clients.report(error, self.peer)
            self._clients.remove(self)
            with suppress(Exception):  # the same error again
                self.abort()

    def _drop_socket(self) -> None:
        with suppress(AttributeError):  # a TLS transport that was closed twice has no connection any more
            self._transport.abort()

    def _end(self, state: Input = Input.ENDED) -> None:
        if self.takes_input:
            self._end_input(state)
            self._driver.end()

    def _stop_taking(self) -> None:
        """End the input for the proxy's stop."""
        if self._core.state.reply_mode == "off":
            self._end()  # such a client learns only from a reset that its writes are no longer taken
        elif self.takes_input and (self._is_sending or self._has_recent_piece):
            self._state = Input.REFUSING
            self._driver.end()
        else:
            self._end(Input.LINGERING)

    # --- the session -------------------------------------------------------------------------------------------

    def deliver(self, data: bytes, /) -> None:
        """Send replies to the client."""
        if self._clients.is_stopping:
            self._send_withheld()
            if self._awaits_piece:
                data, self._withheld = data[:-1], data[-1:]
        if not self._transport.is_closing():
            self._transport.write(data if len(data) < UNREAD_BYTES else memoryview(data))  # it would copy bytes twice

    def _send_withheld(self) -> None:
        data, self._withheld = self._withheld, b""
        if data and not self._transport.is_closing():
            self._transport.write(data)

    def close(self, reason: str, /) -> None:
        """Close the connection after its replies."""
        if reason:
            self._note_failure("Disconnected", reason)
        if self._state < Input.LINGERING and self._core.refusal is not None:
            self._begin_refusing()
        else:
            self._close_socket()

    def _note_failure(self, action: str, reason: str) -> None:
        if self._peer is not Peer.GONE:
            self._counters.failed += 1
            self._clients.warn("client.failed", f"{action} {self.peer}: {reason}.", client=self.peer, reason=reason)

    def _begin_refusing(self) -> None:
        self._state, self._refuses_since = Input.REFUSING, self._clients.loop.time()
        self._clients.refusing.add(self)

    def _continue_refusing(self, refusal: Refusal) -> None:
        """Refuse the rest of the failed pipeline, and then continue the connection or close it.

        A client that never pauses gets `LINGER_S`. If it was invited to resend, nothing more of it may execute.
        """
        clients, now = self._clients, self._clients.loop.time()
        if self._state < _REFUSING:
            if not refusal.is_handshake:
                self._note_failure("Refused the requests of", refusal.reason)
            self._begin_refusing()
        if self._state is not _REFUSING or (self._input.backlog_bytes and self._peer is not _GONE):
            return
        if self._peer is not _CONNECTED:
            self._end_refusing()
            return
        if self._may_send_more:
            if now < self._refuses_since + LINGER_S:
                return
            refusal.ends_connection |= refusal.invites_resend
        wait_s = DEPENDENTS_S if self._core.phase is Phase.OPEN else 0.0
        if refusal.is_in_transaction:
            wait_s = max(clients.settings.timeout_s, LINGER_S)
        if not refusal.ends_connection:
            self._state = _OPEN
            clients.refusing.discard(self)
            self._core.end_refusal()
        elif now >= min(self._refuses_since + wait_s, clients.drains_since + GIVE_UP_S):
            self._end_refusing()

    def _end_refusing(self) -> None:
        self._close_socket()
        self._driver.end()

    def _close_socket(self) -> None:
        self._send_withheld()
        self._clients.refusing.discard(self)
        may_linger = self._may_send_more or self._clients.is_stopping or self._transport.can_write_eof()
        self._end_input(Input.LINGERING if self._state is Input.REFUSING and may_linger else Input.ENDED)
        if self._transport.is_closing():
            return
        if self._state is Input.LINGERING:
            self._clients.throttled.discard(self)
            self._transport.resume_reading()
            if self._transport.can_write_eof():
                with suppress(OSError):  # the client is gone
                    self._transport.write_eof()
            self._clients.loop.call_at(self._clients.loop.time() + LINGER_S, self._transport.close)
        else:
            self._transport.close()

    def on_progress(self) -> None:
        """Bring the client in line with its connection, after any event. An error here ends only this client."""
        clients, core, held = self._clients, self._core, self._input
        try:
            if (answered := core.queue.submitted - len(core.requests)) != self._answered:
                self._answered, self._pushes = answered, 0
                self._active_at = self._waits_since = clients.ticks
                held.release(answered)
                if core.requests or held.backlog_bytes:
                    self._silent_since = clients.loop.time()
            if core.refusal is not None:
                self._continue_refusing(core.refusal)
            if held.backlog_bytes or self in clients.throttled or not core.node.is_authenticated:
                self._limit_input()
            if self._peer is not _CONNECTED and (core.queue.is_blocked or not held.backlog_bytes):
                self._end()
            elif clients.drains_since < math.inf and self.takes_input and self._is_at_boundary():
                self._stop_taking()
            if core.is_done and self._peer is _GONE:
                clients.remove(self)
            else:
                self._count_buffers()
        except Exception as error:  # noqa: BLE001  # the caller may be working for another client
            self.fail(error)

    def _is_at_boundary(self) -> bool:
        """Return True if a stopping proxy takes no further request.

        The best moment is when the client is idle, because some libraries resend a whole pipeline if a part of it has
        no reply. A client that is never idle knows the replies that it lacks: those requests have not executed.
        """
        clients, core = self._clients, self._core
        seconds = clients.loop.time() - clients.drains_since
        if core.queue.is_blocked and self._answered == self._pipeline_start:
            return not self._ends_in_transaction()
        if seconds < PAUSE_WAIT_S and (core.requests or clients.ticks - self._connected_at < QUIET_TICKS):
            return False
        if self._awaits_piece or (seconds < PIPELINE_WAIT_S and self._would_cut_pipeline()):
            return False
        return not self._ends_in_transaction()

    def _ends_in_transaction(self) -> bool:
        """Return True if a WATCH or MULTI is open after the requests that were taken."""
        for request in reversed(self._core.requests):
            if (name := ascii_lower(request[0])) in {"discard", "exec", "multi", "reset", "watch"}:
                return name in {"multi", "watch"}
        return self._core.state.is_in_transaction

    def _would_cut_pipeline(self) -> bool:
        """Return True if more input is on its way, or a short blocking command would be left without a reply."""
        core = self._core
        timeouts = (timeout_of(request) for request in core.requests if kind_of(request) == "blocking")
        return (self._is_sending and not core.queue.is_blocked) or any(
            timeout is not None and timeout.seconds < PIPELINE_WAIT_S for timeout in timeouts
        )

    def _count_buffers(self) -> None:
        size = self._input.backlog_bytes + self._input.parsed_bytes + self._core.buffered_bytes + self._unsent_bytes()
        change, self.buffered_bytes = size - self.buffered_bytes, size
        if change:
            self._clients.resize(change)

    def uncount(self) -> int:
        """Stop counting the client's buffers, and return their size."""
        size, self.buffered_bytes = self.buffered_bytes, 0
        return size

    def _unsent_bytes(self) -> int:
        try:
            return self._transport.get_write_buffer_size() if self._peer is not _GONE else 0
        except AttributeError:  # a TLS transport drops its buffers before it reports the end of the connection
            return 0

    def _limit_input(self) -> None:
        """Continue parsing the backlog, and pause or continue reading.

        A client that is blocked, or reads no replies, is still read. Many clients send a whole pipeline before they
        read, so both sides would otherwise wait for ever. Its backlog may take half of what the others leave of
        `--buffers`, so that several clients that read slowly are slowed down instead of exceeding the limit. A
        stalled client is read too, because the end of its connection comes after its input.
        """
        core, held, loop = self._core, self._input, self._clients.loop
        is_over = held.parsed_bytes > UNAUTHENTICATED_LIMITS.request_bytes_max
        if is_over and self.takes_input and not (core.node.is_authenticated or core.requests):
            if core.is_attached:
                self._reject([], "unauthenticated bulk length")
            elif core.begin(Errand.FIND_NODE):  # to learn whether a login is needed
                self._driver.wake()
        if not self._will_parse and self._may_parse():
            self._will_parse = True
            loop.call_soon(self._continue_parsing)
        may_buffer = core.node.is_authenticated and (self._driver.is_paused or core.queue.is_blocked)
        if self._is_stalled:
            may_buffer = core.node.is_authenticated or core.node.is_in_outage
        held_by_others = self._clients.buffered_bytes - self.buffered_bytes
        backlog_max = max(self._clients.settings.buffers_bytes_max - held_by_others, 0) // 2 if may_buffer else 0
        should_read, throttled = held.backlog_bytes <= backlog_max, self._clients.throttled
        if should_read != self._is_reading and not self._transport.is_closing():
            (throttled.discard if should_read else throttled.add)(self)
            self._reads_since = self._clients.ticks
            (self._transport.resume_reading if should_read else self._transport.pause_reading)()
