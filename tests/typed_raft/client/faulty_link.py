"""A link to a real node that a test can break or freeze, and helpers for its clients."""

import re
import select
import socket
import socketserver
import threading
from contextlib import suppress

import typed_raft
import typed_raft.asyncio


class Link(socketserver.ThreadingTCPServer):
    """A forwarder to a node. The client is given only this address, so it knows the node's own only by discovery."""

    daemon_threads = True

    def __init__(self, node) -> None:
        super().__init__(("127.0.0.1", 0), Forwarding)
        self.node, self.sent = node, b""
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.loses_reply_to = self.freezes_after = None
        self.frozen, self.thawed = threading.Event(), threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()

    @property
    def sessions(self) -> set[bytes]:
        return set(re.findall(rb"RUN\r\n\$\d+\r\n(\S+)", self.sent))


class Forwarding(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        link, client, loses_reply = self.server, self.request, False
        with suppress(OSError), socket.create_connection((link.node.host, link.node.port)) as node:
            while data := (source := select.select([client, node], [], [])[0][0]).recv(65536):
                if link.frozen.is_set():
                    link.thawed.wait(60)
                if source is node and loses_reply and b"NOTICE" not in data:
                    return
                (client if source is node else node).sendall(data)
                if source is client:
                    link.sent += data[:1000]
                    if link.loses_reply_to and link.loses_reply_to in data:
                        link.loses_reply_to, loses_reply = None, True
                    if link.freezes_after and link.freezes_after in data:
                        link.frozen.set()


def close(stage, closable):
    stage(closable.aclose() if stage.module is typed_raft.asyncio else closable.close())


def open_sessions(link, plain) -> int:
    """Return the number of the sessions seen on the link that still exist."""
    assert link.sessions
    pipeline = plain.pipeline(transaction=False)
    for session in link.sessions:
        pipeline.execute_command("SESSION", "RESULT", session, 1)
    return sum("was closed" not in str(reply) for reply in pipeline.execute(raise_on_error=False))
