"""Answers whoever comes while a cluster is being founded, or joined."""

import socket
import threading
from collections.abc import Callable
from types import TracebackType
from typing import Final

from actors.clock import now
from messages.gateway import Received
from server.net.clients import ClientLimits
from server.net.hello import HELLO_BYTES_MAX, BootstrapRequest, Hello, HelloReply, LinkRequest, Refusal
from server.net.tls import Tls
from server.peers.listener import SWEEP_S, Listener
from trail import audit_log

LOADING: Final = b"-LOADING this node belongs to no cluster yet\r\n"
"""Clients may repeat what they wanted: nothing of it was done."""


class BootstrapResponder:
    """Tells other founders who this one is, and clients that they are too early, on a thread of its own."""

    def __init__(
        self, listener: socket.socket, me: BootstrapRequest, tls: Tls | None, log: Callable[[str], None]
    ) -> None:
        self._me: Final = me
        self._port: Final = Listener(
            listener,
            host=self,
            heard=lambda _node, _address: None,
            frame_bytes_max=HELLO_BYTES_MAX,
            limits=ClientLimits(),
            tls=tls,
            audit=audit_log(lambda _: None, node="", clock=now, logical_clock=lambda: 0, level="off"),
            log=log,
        )
        self._thread: Final = threading.Thread(target=self._run, name="reception", daemon=True)
        self._is_over = False
        self._missed: LinkRequest | None = None
        self._is_missed: Final = threading.Event()

    def __enter__(self) -> "BootstrapResponder":
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._is_over = True
        self._port.wake()
        self._thread.join()
        self._port.close()

    def missed(self, seconds: float) -> LinkRequest | None:
        """Who looks for a member of its cluster here, if anybody does within so long."""
        self._is_missed.wait(seconds)
        return self._missed

    def reply(self, hello: Hello, owner: str | None = None) -> HelloReply:
        """Who this node is, to those who ask; who wants a link may be ahead of it."""
        del owner
        if isinstance(hello, BootstrapRequest):
            return self._me
        if isinstance(hello, LinkRequest):
            self._missed = hello
            self._is_missed.set()
        return Refusal(reason=f"{self._me.address} belongs to no cluster yet")

    def _run(self) -> None:
        clients = self._port.clients
        while not self._is_over:
            self._port.take(SWEEP_S)
            events = tuple(clients.events)
            clients.events.clear()
            for event in events:
                if isinstance(event, Received):
                    clients.send(event.connection, LOADING)
                    clients.close(event.connection)
