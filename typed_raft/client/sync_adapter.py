"""A `ResumableConnection` that is driven by the threads that use it, and looks like a socket to redis-py."""

import math
import os
import select
import socket
import ssl
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from typing import Final, TypeAlias, cast

import redis

from client_failover.connection import ResumableConnection
from client_failover.driver import WITNESS_TIMEOUT_S
from client_failover.frames import ReplySplitter
from client_failover.nodes import SocketAddress
from client_failover.tracking import TRUSTED_S, keys_in
from client_failover.witnesses import PROBE, Question
from protocol.resp.parser import Request
from typed_raft.client.failover import Cluster, Encode, SocketAdapter
from typed_raft.driver.sockets import describe

_READ_BYTES: Final = 65_536
_WAIT_S_MAX: Final = 1.0
"""Maximum seconds of one wait. An adapter without a socket notices only then that another thread has closed it."""
_POLL_S: Final = 0.001
_WITNESS_TIMEOUT_S: Final = 0.1
"""Maximum seconds of each step of a question to a witness. It is short, because the node's reply waits meanwhile."""
_WOULD_BLOCK: Final = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)

Opener: TypeAlias = Callable[[SocketAddress, float], socket.socket]
"""A function that connects to a node within a number of seconds."""
Invalidate: TypeAlias = Callable[[list[bytes] | None], None]
"""A function that drops keys from the client's cache, or all keys for None."""


def _wait_for(readers: list[socket.socket], writer: socket.socket | None, seconds: float) -> list[int]:
    """Wait until one of `readers` is readable, or `writer`, which is among them, is writable. Return the descriptors.

    A selector would cost a tenth of a request.
    """
    if not readers:  # on Windows, `select` fails without a socket
        time.sleep(seconds)
        return []
    if not hasattr(select, "poll"):
        return [each.fileno() for each in select.select(readers, [writer] if writer else [], [], seconds)[0]]
    poller = select.poll()
    for each in readers:
        poller.register(each, select.POLLIN | select.POLLOUT if each is writer else select.POLLIN)
    return list(dict(poller.poll(math.ceil(seconds * 1000))))


class _Sockets:
    """The core's `Transport`. It only records what is to be done, so no I/O happens inside the core."""

    def __init__(self, deliver: Callable[[bytes], None], close: Callable[[str], None]) -> None:
        self.deliver: Final = deliver
        self.close: Final = close
        self.wanted: SocketAddress | None = None
        self.node: socket.socket | None = None
        self.unsent: Final[deque[memoryview]] = deque()
        self._pid: Final = os.getpid()

    def connect(self, address: SocketAddress, /) -> None:
        self.wanted = address

    def send(self, data: bytes, /) -> None:
        self.unsent.append(memoryview(data))

    def disconnect(self) -> None:
        self.shut_down()
        node, self.node, self.wanted = self.node, None, None
        self.unsent.clear()
        if node is not None:
            node.close()

    def shut_down(self) -> None:
        """End the connection, even if a thread waits on it or a child has inherited it; but not that of a parent."""
        if (node := self.node) is not None and self._pid == os.getpid():
            with suppress(OSError):  # TLS's own method would take the TLS layer from under a thread that reads
                tcp = cast("socket.socket", super(ssl.SSLSocket, node)) if isinstance(node, ssl.SSLSocket) else node
                tcp.shutdown(socket.SHUT_RDWR)


class SyncAdapter(SocketAdapter):
    """The adapter of one connection. The core runs only while a thread sends or waits, and in one thread at a time.

    As with a socket, another thread or a signal handler may subscribe or close while a thread waits. It leaves that
    work to the waiting thread, and wakes it.
    """

    def __init__(self, cluster: Cluster, opener: Opener, invalidate: Invalidate | None = None) -> None:
        super().__init__(cluster)
        self._opener: Final = opener
        self._sockets: Final = _Sockets(self._on_output, self._on_end)
        self._errands: Final[dict[str, Callable[[], None]]] = {}
        """The latest call of each kind that the core has asked for, and that must not run inside it."""
        self.core = ResumableConnection(
            self._sockets,
            cluster,
            time.monotonic(),
            timeout_s=cluster.failover_timeout_s,
            reply_timeout_s=cluster.timeout_s,
            spare_sessions=cluster.spare_sessions,
            ask=lambda question: self._errands.update(witness=partial(self._ask_witness, question)),
        )
        self._input: Final[deque[tuple[list[Request], float]]] = deque()
        self._output: Final[deque[memoryview]] = deque()
        self._timeout_s: float | None = None
        self._mutex: Final = threading.RLock()
        self._is_driven = False
        self._is_intact = True
        """False if an exception from a signal handler may have lost bytes, or has ended the core."""
        self._wakeup: tuple[socket.socket, socket.socket] | None = None
        self._late_probes: Final[dict[socket.socket, tuple[Question, float]]] = {}
        """The probes whose replies are still awaited, and until when. They take round trips to the leader too."""
        self._alive: Final = weakref.ref(self, lambda _: None)
        """With its callback, this reference is cleared before the garbage collector finalizes any part of a cycle."""
        self._invalidate: Final = invalidate
        if invalidate is not None:
            self.core.state.tracking.divert(lambda push: invalidate(keys_in(push)))

    @property
    def is_finalized(self) -> bool:
        """True if the socket or the core may have been finalized. An application's `__del__` can still send then."""
        return self._alive() is None or self.core.was_finalized

    @property
    def is_reusable(self) -> bool:
        """False if the connection needs a new adapter."""
        return super().is_reusable and not self.is_finalized

    # --- redis-py's side ---------------------------------------------------------------------------------------

    def _submit(self, requests: list[Request], limit_s: float) -> None:
        """Send requests. A subscriber also waits for their completion, because it may not read for a long time."""
        if self.is_subscriber and self._wakeup is None and not self.is_closed:
            self._wakeup = socket.socketpair()
            self._wakeup[1].setblocking(False)
            self._drop_cache()  # a thread that checks a cached reply would take this connection's messages
        if self._invalidate is None or self.is_subscriber:
            return self._start(requests, limit_s)
        with self._mutex:  # or a thread in `update_cache` could take over the requests, and wait for their replies
            return self._start(requests, limit_s)

    def _start(self, requests: list[Request], limit_s: float) -> None:
        self._input.append((requests, limit_s))
        if not self._drive(lambda: not (self.is_subscriber and self.core.requests), math.inf, may_wait=False):
            self._wake()

    def update_cache(self) -> None:
        """Apply the invalidations that have arrived. After a pause, also wait for a sign of life from the node.

        Any thread may call this, also while another one has a request in flight.
        """

        def is_trusted() -> bool:
            return self.is_closed or time.monotonic() < self.core.state.tracking.trusted_until

        self._drive(lambda: False, 0, may_wait=False)
        gives_up_at = time.monotonic() + TRUSTED_S
        while not is_trusted():
            if time.monotonic() >= gives_up_at:
                return self._drop_cache()
            if not self._drive(is_trusted, gives_up_at, may_wait=False):
                time.sleep(_POLL_S)
        return None

    def _drop_cache(self) -> None:
        if self._invalidate is not None:
            self._invalidate(None)

    def can_read(self, timeout_s: float | None) -> bool:
        """Return True as soon as a reply or message is unread, or False after `timeout_s`."""
        if self._unread_replies > len(self.core.requests) and not self.is_subscriber:
            return True  # it may be in the parser's buffer
        if not self._output:
            self._drive(self._has_output, math.inf if timeout_s is None else time.monotonic() + timeout_s)
        if self.is_closed and not self._output:
            raise self.error()
        return bool(self._output)

    def recv(self, size: int) -> bytes:
        """Return the next bytes of the replies."""
        return bytes(self._next_bytes(size))

    def recv_into(self, buffer: bytearray) -> int:
        """Copy the next bytes of the replies to `buffer`, and return their number."""
        data = self._next_bytes(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def settimeout(self, seconds: float | None) -> None:
        """Set the maximum wait of `recv`."""
        self._timeout_s = seconds

    def gettimeout(self) -> float | None:
        """Return the maximum wait of `recv`."""
        return self._timeout_s

    def getsockname(self) -> SocketAddress:
        """Return the local address, for redis-py's debug log."""
        return ("", 0) if (node := self._sockets.node) is None else node.getsockname()

    def getpeername(self) -> SocketAddress:
        """Return the node's address."""
        return self.core.link.address or self._cluster.current

    def shutdown(self, _how: int) -> None:
        """Do nothing; redis-py calls `close` next."""

    def close(self) -> None:
        """Drop the connection to the node and the unanswered requests."""
        self.is_closed = True
        if self.pid != os.getpid():
            self._close_sockets()
        elif not self._drive(self._has_output, 0, may_wait=False):
            self._sockets.shut_down()
            self._wake()

    def _next_bytes(self, size: int) -> memoryview:
        if not self._output:
            until = math.inf if self._timeout_s is None else time.monotonic() + self._timeout_s
            if self.is_subscriber or self.core.requests or self._input:
                self._drive(self._has_output, until)
            elif self._unread_replies:
                self.close()  # the replies are switched off
            if not self._output:
                raise self.error() if self.is_closed else TimeoutError("timed out")
        data = self._output.popleft()
        if len(data) > size:
            self._output.appendleft(data[size:])
        return data[:size]

    def _has_output(self) -> bool:
        return bool(self._output)

    # --- the core's side ---------------------------------------------------------------------------------------

    def _on_output(self, data: bytes) -> None:
        if self.core.failure is None:
            # A subscriber's parser gets one message at a time, so `can_read` need not look into its buffer.
            self._output.extend(map(memoryview, ReplySplitter().feed(data) if self.is_subscriber else (data,)))

    def _on_end(self, _reason: str) -> None:
        self.is_closed = True

    def _drive(self, is_done: Callable[[], bool], until: float, *, may_wait: bool = True) -> bool:
        """Run the core until `is_done()` or the time `until`. Return False if it is running elsewhere."""
        if self.pid != os.getpid():
            self.close()
            return True
        if not (may_wait or self._mutex.acquire(blocking=False)):
            return False
        try:
            with self._mutex:  # unlike `acquire`, this cannot be interrupted before the mutex is sure to be released
                if self._is_driven:  # this is a signal handler or a finalizer
                    return False
                try:
                    self._is_driven = True
                    self._run(is_done, until)
                finally:
                    self._is_driven = False
                    if self.is_closed or not self._is_intact:
                        self._abandon()
        finally:
            if not may_wait:
                self._mutex.release()
        if self._input or (self.is_closed and not self.core.is_done):  # from another thread, since the last check
            self._drive(lambda: not self.core.requests, math.inf, may_wait=False)
        return True

    def _run(self, is_done: Callable[[], bool], until: float) -> None:
        core, sockets = self.core, self._sockets
        is_usable, self._is_intact = self._is_intact and not self.is_finalized, False
        if not is_usable:
            return
        if self._input and not self.is_closed and core.deadline < math.inf:
            self._read()  # or an earlier request would seem to have had no reply
        is_drained = False
        while not self.is_closed:
            if self._late_probes:
                self._read_late_probes()
            if self._input:
                requests, limit_s = self._input.popleft()
                core.submit(requests, time.monotonic(), limit_s)
            elif sockets.wanted is not None:
                self._connect(sockets.wanted)
            elif self._errands:
                self._errands.popitem()[1]()
            elif not (sockets.unsent and self._write()):
                # A subscriber finds its next node now, because the time limit would run on while it does not read.
                end = math.inf if self.is_subscriber and core.node.is_in_outage else until
                if is_done() or (is_drained and time.monotonic() >= end):
                    break
                is_drained = not self._wait(end)
        self._is_intact = True

    def _connect(self, address: SocketAddress) -> None:
        sockets = self._sockets
        sockets.wanted = None
        try:
            sockets.node = self._opener(address, max(self.core.connect_deadline - time.monotonic(), 0.001))
        except (OSError, UnicodeError, redis.ConnectionError) as error:
            if (now := time.monotonic()) >= self.core.connect_deadline:
                self.core.tick(now)  # the node counts as silent, so the next attempts get more time
            else:
                self.core.disconnected(describe(error), now)
        else:
            sockets.node.setblocking(False)
            self.core.received(b"", time.monotonic())  # the time of the handshake was no silence

    def follow_provider(self, provider: redis.CredentialProvider, encode: Encode) -> None:
        """Get the login of each later link from a provider."""

        def renew() -> None:
            with self._renewing_login(encode) as words:
                words.extend(provider.get_credentials())
            self.core.tick(time.monotonic())

        self.core.node.ask_login = lambda: self._errands.update(login=renew)

    def _ask_witness(self, question: Question) -> None:
        reply, self._is_intact = b"", True
        with suppress(OSError, UnicodeError, redis.RedisError), ExitStack() as closing:
            witness = closing.enter_context(self._opener(question.witness, _WITNESS_TIMEOUT_S))
            witness.settimeout(_WITNESS_TIMEOUT_S)
            witness.sendall(question.request)
            with suppress(TimeoutError):
                reply = witness.recv(_READ_BYTES)
            if not reply and question.request == PROBE:
                witness.setblocking(False)
                self._late_probes[witness] = question, time.monotonic() + WITNESS_TIMEOUT_S
                closing.pop_all()
        self._is_intact = False
        self._cluster.witnesses.note_reply(question, reply, time.monotonic())
        if not self._read():  # a reply that has arrived meanwhile comes first
            self.core.tick(time.monotonic())

    def _read_late_probes(self) -> None:
        """Take the replies that have arrived, without waiting. The stalled node's notices call for this often."""
        for witness, (question, until) in tuple(self._late_probes.items()):
            try:
                if (now := time.monotonic()) < until:
                    self._cluster.witnesses.note_reply(question, witness.recv(_READ_BYTES), now)
            except OSError as error:
                if isinstance(error, _WOULD_BLOCK):
                    continue
            del self._late_probes[witness]
            witness.close()

    def _write(self) -> bool:
        """Send what the socket takes, and return True unless it is full."""
        node, unsent = self._sockets.node, self._sockets.unsent
        if node is None:
            return False
        try:
            count = node.send(unsent[0])
        except _WOULD_BLOCK:
            return False
        except OSError:
            unsent.clear()  # reading reports the failure, after the node's last reply
            return True
        if count < len(data := unsent.popleft()):
            unsent.appendleft(data[count:])
            self.core.received(b"", time.monotonic())  # a slow upload is no silence
        return True

    def _wait(self, until: float) -> bool:
        """Wait for the socket at most `until` that time, and tell the core. Return True if anything has arrived."""
        core, node = self.core, self._sockets.node
        # An idle connection's timer would close a session that the next request needs.
        deadline = core.deadline if core.requests or self.is_subscriber or self._invalidate else math.inf
        if (seconds := min(min(until, deadline) - time.monotonic(), _WAIT_S_MAX)) > 0:
            readers = [] if node is None else [node]
            if (wakeup := self._wakeup) is not None:
                readers.append(wakeup[0])
            self._is_intact = True
            ready = _wait_for(readers, node if self._sockets.unsent else None, seconds)
            self._is_intact = False
            if wakeup is not None and wakeup[0].fileno() in ready:
                wakeup[0].recv(_READ_BYTES)
        now = time.monotonic()
        if self.is_closed or self._read():
            return True
        if now >= deadline:
            core.tick(now)
        return False

    def _read(self) -> bool:
        """Report what has arrived, and return True if there was anything."""
        if (node := self._sockets.node) is None:
            return False
        reason = "it closed the connection"
        try:
            data = node.recv(_READ_BYTES)  # more than a TLS record, so nothing stays in the TLS layer
        except _WOULD_BLOCK:
            return False
        except OSError as error:
            data, reason = b"", describe(error)
        if data:
            self.core.received(data, time.monotonic())
        else:
            self._sockets.disconnect()  # the core may do so only after a pause, and a dead socket is always readable
            self.core.disconnected(reason, time.monotonic())
        return True

    def _wake(self) -> None:
        if (wakeup := self._wakeup) is not None:
            with suppress(OSError):
                wakeup[1].send(b"!")

    def _abandon(self) -> None:
        self.is_closed = True
        self._input.clear()
        self.core.abandon()
        self._close_sockets()

    def _close_sockets(self) -> None:
        self._drop_cache()
        self._sockets.disconnect()
        while self._late_probes:
            self._late_probes.popitem()[0].close()
        wakeup, self._wakeup = self._wakeup, None
        for end in wakeup or ():
            end.close()
