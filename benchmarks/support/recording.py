"""The requests of a program that uses Redis: a relay that records them, and their replay with redis-py."""

import asyncio
import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple

import redis

from client_failover.commands import kind_of, timeout_of
from protocol.resp.parser import Limits, Request, RequestParser

PAUSE_S: Final = 0.003
"""Seconds of silence after which a client's pipeline counts as complete."""
RUN_S: Final = 120
"""Maximum seconds for a program."""
_HANDSHAKE: Final = frozenset({"client", "hello", "quit"})
"""The commands that are not recorded, because the replaying client opens and closes its connections itself."""


class RoundTrip(NamedTuple):
    """The requests that a connection has sent without waiting for a reply."""

    connection: int
    requests: list[tuple[bytes, ...]]
    replies: int
    is_subscriber: bool


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(ConnectionError):
        while data := await reader.read(2**20):
            writer.write(data)


async def _read_pipeline(reader: asyncio.StreamReader) -> bytes:
    data = b""
    with suppress(TimeoutError, ConnectionError):
        while more := await asyncio.wait_for(reader.read(2**20), PAUSE_S if data else None):
            data += more
    return data


def _without_waiting(request: Request) -> tuple[bytes, ...]:
    if kind_of(request) == "blocking" and (timeout := timeout_of(request)) is not None:
        request = timeout.shortened(request, 0)
    return tuple(word.encode("latin-1") for word in request)


async def record(command: Sequence[str], directory: Path, port: int) -> list[RoundTrip]:
    """Run a program whose variable `PORT` names a relay to the Redis at `port`, and return its requests in order."""
    found, numbers = list[RoundTrip](), count()

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        number, parser, is_subscriber = next(numbers), RequestParser(), False
        replies, upstream = await asyncio.open_connection("127.0.0.1", port)
        with closing(writer), closing(upstream), suppress(asyncio.CancelledError):
            copying = asyncio.create_task(_copy(replies, writer))
            while data := await _read_pipeline(reader):
                upstream.write(data)
                if requests := [each for each in parser.receive(data, Limits()) if each[0].lower() not in _HANDSHAKE]:
                    channels = [max(len(each) - 1, 1) for each in requests if kind_of(each) == "subscribe"]
                    is_subscriber = is_subscriber or bool(channels)
                    expected = len(requests) - len(channels) + sum(channels)
                    found.append(RoundTrip(number, list(map(_without_waiting, requests)), expected, is_subscriber))
            copying.cancel()

    async with await asyncio.start_server(relay, "127.0.0.1", 0) as server:
        environment = {**os.environ, "PORT": str(server.sockets[0].getsockname()[1])}
        program = await asyncio.create_subprocess_exec(*command, cwd=directory, env=environment)
        try:
            if code := await asyncio.wait_for(program.wait(), RUN_S):
                raise RuntimeError(f"{' '.join(command)} has exited with {code}.")
        finally:
            with suppress(ProcessLookupError):
                program.kill()
    return found


def prepare_replay(recording: Sequence[RoundTrip], client: redis.Redis, stack: ExitStack) -> Callable[[], None]:
    """Open the recorded connections in the pool of a RESP2 client, and return a function that sends their requests.

    It sends one round trip after the other, and raises `ResponseError` after an error other than `NOSCRIPT`.
    """
    pool = client.connection_pool
    connections = {number: pool.get_connection() for number in {each.connection for each in recording}}
    for connection in connections.values():
        stack.callback(pool.release, connection)
        stack.callback(connection.disconnect)

    def replay() -> None:
        for number, requests, replies, is_subscriber in recording:
            connection = connections[number]
            connection.send_packed_command(connection.pack_commands(requests))  # type: ignore[no-untyped-call]  # untyped in redis-py
            read = partial(_read_past_messages, connection) if is_subscriber else connection.read_response
            for _ in range(replies):
                with suppress(redis.exceptions.NoScriptError):
                    read()

    return replay


def _read_past_messages(connection: redis.connection.ConnectionInterface) -> None:
    while isinstance(reply := connection.read_response(), list) and reply[:1] in ([b"message"], [b"pmessage"]):
        pass
