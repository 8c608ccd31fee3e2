"""The responder that serves a node's port while the node is still forming or joining a cluster."""

import socket
import threading
from collections.abc import Callable
from types import TracebackType
from typing import Final

from msgspec.structs import replace

from actors.runtime.clock import now
from messages.kvstore.gateway import Received
from protocol.net.errors import ClusterError
from protocol.net.hello import HELLO_BYTES_MAX, BootstrapRequest, Hello, HelloReply, LinkRequest, Refusal, RetryLater
from protocol.net.tls import Tls
from server.net.clients import ClientLimits
from server.net.guesses import GuessLimit
from server.peers.cluster_secret import is_same
from server.peers.listener import SWEEP_S, Listener
from trail import audit_log

NO_CLUSTER_YET: Final = "belongs to no cluster yet"
"""End of the refusal that makes a joining node retry. Every release matches this text, so it must not change."""

LOADING: Final = b"-LOADING this node belongs to no cluster yet\r\n"
"""The error reply to clients during bootstrap. The command was not executed, so a retry is safe."""


def passwords_differ(one: str, other: str) -> str:
    """Return the error text for two nodes that cannot form a cluster because of their passwords."""
    return f"{one} and {other} have not shown the same password; start both with the same --password-file"


class BootstrapResponder:
    """A thread that replies to bootstrap requests with this node's disk id, and to clients with `LOADING`."""

    def __init__(
        self,
        listener: socket.socket,
        me: BootstrapRequest,
        tls: Tls | None,
        log: Callable[[str], None],
        check_directory: Callable[[], None] = lambda: None,
    ) -> None:
        self._check_directory: Final = check_directory
        self._began_at: Final = now()
        self._me: Final = replace(me, password="", seed="")
        self._seed: Final = me.seed if len(me.cluster) > 1 else ""
        """Empty if no other node needs it: this one may have restored data with a password, but no password file."""
        self._passwords: Final = GuessLimit(lambda password: is_same(password, me.password))
        self._listener: Final = Listener(
            listener,
            handler=self,
            on_linked=lambda _node, _address: None,
            frame_bytes_max=HELLO_BYTES_MAX,
            limits=ClientLimits(),
            tls=tls,
            audit=audit_log(lambda _: None, node="", clock=now, logical_clock=lambda: 0, level="off", show=None),
            log=log,
        )
        self._thread: Final = threading.Thread(target=self._run, name="reception", daemon=True)
        self._is_over = False
        self._link_request: LinkRequest | None = None
        self._link_requested: Final = threading.Event()

    def __enter__(self) -> BootstrapResponder:
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._is_over = True
        self._listener.wake()
        self._thread.join()
        self._listener.close()

    def wait_for_link(self, seconds: float) -> LinkRequest | None:
        """Return the hello of a peer that expects a member at this address. Wait until `seconds` after the start."""
        self._link_requested.wait(self._began_at + seconds - now())
        return self._link_request

    def reply(self, hello: Hello, owner: str | None = None, challenge: str = "") -> HelloReply:
        """Reply to a bootstrap request, and refuse any other hello.

        A request for a Raft connection is also kept for `wait_for_link`. It may come from a node that has finished
        bootstrap sooner.
        """
        del owner, challenge
        if isinstance(hello, BootstrapRequest):
            try:
                self._check_directory()
            except ClusterError:
                return replace(self._me, cluster=())  # so that the others form no cluster with a disk id that is gone
            return self._reply_to_initial_member(hello) if hello.cluster and self._me.cluster else self._me
        if isinstance(hello, LinkRequest):
            self._link_request = hello
            self._link_requested.set()
        return Refusal(reason=f"{self._me.address} {NO_CLUSTER_YET}")

    def _reply_to_initial_member(self, other: BootstrapRequest) -> HelloReply:
        """Reveal this node's seed, from which the cluster's secret is derived, only for the same password."""
        is_right = self._passwords.check(other.password)
        if is_right is None:
            return RetryLater(reason="a wrong password was given just now")
        if not is_right:
            return Refusal(reason=passwords_differ(other.address, self._me.address))
        return replace(self._me, seed=self._seed)

    def _run(self) -> None:
        clients = self._listener.clients
        while not self._is_over:
            self._listener.poll(SWEEP_S)
            events = tuple(clients.events)
            clients.events.clear()
            for event in events:
                if isinstance(event, Received):
                    clients.send(event.connection, LOADING)
                    clients.close(event.connection)
