"""A proxy in this process, in front of a node whose replies the test controls."""

import asyncio
from contextlib import AsyncExitStack, closing, suppress

from client_failover.nodes import NodeList
from protocol.resp.parser import Limits, RequestParser
from typed_raft.proxy.activity import TIMED_OUT_TICKS
from typed_raft.proxy.client import Client
from typed_raft.proxy.clients import Clients, ProxySettings
from typed_raft.proxy.lifecycle import OPEN

HANG_S = 60
EXECUTED, NOT_EXECUTED = b"*1\r\n:1\r\n", b"*0\r\n"


class ScriptedNode:
    """A node whose reply to `SESSION RESULT` waits until the test sets `result`."""

    def __init__(self) -> None:
        self.runs = []
        self.result = asyncio.get_running_loop().create_future()
        self.first_writer = None
        self.is_silent = False

    async def serve(self, reader, writer) -> None:
        parser = RequestParser()
        with closing(writer), suppress(ConnectionError):
            while data := await reader.read(65_536):
                for request in parser.receive(data, Limits()):
                    writer.write(await self._reply(request, writer))

    async def _reply(self, request, writer) -> bytes:
        await until(lambda: not self.is_silent)
        if request[1] == "RUN":
            self.runs.append(request[-2:])
            self.first_writer = self.first_writer or writer
            return b"*1\r\n:7\r\n" if len(self.runs) > 1 else b""
        if request[1] == "RESULT":
            return await self.result
        return {"NODES": b"$0\r\n\r\n", "OPEN": b"$2\r\nid\r\n"}.get(request[1], b"+OK\r\n")


class Setup(AsyncExitStack):
    async def start(self) -> None:
        self.node = ScriptedNode()
        node_address = self._address(await asyncio.start_server(self.node.serve, "127.0.0.1", 0))
        settings = ProxySettings(timeout_s=HANG_S, clients_max=10, buffers_bytes_max=10**6)
        self.log = []
        self.clients = Clients(NodeList([node_address]), settings, self.log.append, lambda: "")
        server = await asyncio.get_running_loop().create_server(lambda: Client(self.clients), "127.0.0.1", 0)
        self.address = self._address(server)

    async def finish(self) -> None:
        self.node.is_silent = False
        for client in tuple(self.clients.open):
            client.abort()
        self.clients.hub.abandon()
        if not self.node.result.done():
            self.node.result.set_result(EXECUTED)
        await until(lambda: len(asyncio.all_tasks()) == 1)

    def _address(self, server):
        self.callback(server.close)
        return server.sockets[0].getsockname()

    async def send(self, data: bytes):
        before = self.clients.counters.requests
        reader, writer = await asyncio.open_connection(*self.address)
        self.callback(writer.close)
        writer.write(data)
        await until(lambda: self.clients.counters.requests > before)
        return reader, writer

    async def leave(self, data: bytes, ticks: int = TIMED_OUT_TICKS) -> None:
        """Send a request, and stop waiting after a number of ticks."""
        before = set(self.clients.open)
        _, writer = await self.send(data)
        (client,) = self.clients.open - before
        await until(lambda: self.node.runs)
        self.clients.ticks += ticks
        writer.close()
        await until(lambda: client._life.state is not OPEN)

    def fail_over(self, result: bytes) -> None:
        self.node.first_writer.close()
        self.node.result.set_result(result)


async def until(condition) -> None:
    while not condition():  # the proxy has no events for tests
        await asyncio.sleep(0.002)


def run(scenario):
    async def main():
        async with asyncio.timeout(HANG_S), Setup() as setup:
            await setup.start()
            setup.push_async_callback(setup.finish)
            return await scenario(setup)

    return asyncio.run(main())
