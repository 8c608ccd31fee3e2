"""Servers with scripted replies, and clients of them for threads or asyncio."""

import asyncio
import inspect
import socketserver
import ssl
import threading
from contextlib import suppress

import hiredis

CLOSE, SILENCE = None, b""
UNAVAILABLE, UNKNOWN, ONE = b"-UNAVAILABLE no leader\r\n", b"-UNKNOWN leader lost\r\n", b":1\r\n"
ISOLATED = b"*5\r\n$5\r\nslave\r\n$1\r\n?\r\n:0\r\n$7\r\nconnect\r\n:-1\r\n"


class ScriptedNode(socketserver.ThreadingTCPServer):
    """A node without sessions, which replies by a command's first two words or its name, and otherwise with OK."""

    daemon_threads = True
    tls: ssl.SSLContext | None = None

    def __init__(self, replies: dict) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.replies = {"ROLE": b"*1\r\n+master\r\n", "SESSION": b"-ERR unknown command 'SESSION'\r\n", **replies}
        self.received: list[str] = []
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()


class Handler(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        reader, replies = hiredis.Reader(encoding="utf-8"), self.server.replies
        tls = self.server.tls
        with suppress(OSError), tls.wrap_socket(self.request, server_side=True) if tls else self.request as stream:
            while data := stream.recv(65536):
                reader.feed(data)
                while words := reader.gets():
                    self.server.received.append(words[0])
                    reply = replies.get(" ".join(words[:2]), replies.get(words[0], b"+OK\r\n"))
                    if reply is CLOSE:
                        return
                    stream.sendall(reply() if callable(reply) else reply)


class Stage:
    """Scripted nodes, and clients of one flavour. Calling it returns a result, or awaits it first."""

    def __init__(self, module) -> None:
        self.module, self.runner, self.nodes, self.stores = module, asyncio.Runner(), [], []

    def __call__(self, result):
        return self.runner.get_loop().run_until_complete(result) if inspect.isawaitable(result) else result

    def connect(self, *scripts, before=(), **options):
        self.nodes += map(ScriptedNode, scripts)
        addresses = [*before, *(node.server_address for node in self.nodes)]
        self.stores.append(self.module.connect(addresses, protocol=2, **options))
        return self.stores[-1]

    def counts(self, name: str) -> list[int]:
        return [node.received.count(name) for node in self.nodes]
