"""Throughput baseline: a minimal Redis protocol server in Python, run as `python -m benchmarks.least PORT`.

It has one thread and one dictionary, and no validation, persistence or replication. That makes it an upper bound for
Python on the same machine: most of its time goes to two system calls per request.
"""

import select
import socket
import sys
from typing import Final, Never

import hiredis

RECEIVE_BYTES: Final = 64 * 1024


def reply_to(request: list[bytes], values: dict[bytes, bytes]) -> bytes:
    """Execute a SET or GET and return the encoded reply; any other command gets an empty array."""
    match request:
        case [b"GET", key]:
            value = values.get(key)
            return b"$-1\r\n" if value is None else b"$%d\r\n%b\r\n" % (len(value), value)
        case [b"SET", key, value]:
            values[key] = value
            return b"+OK\r\n"
        case _:
            return b"*0\r\n"


def serve(port: int) -> Never:
    """Serve clients on a loopback port until the process is killed."""
    listener = socket.create_server(("127.0.0.1", port), backlog=1024)
    poller = select.epoll()
    poller.register(listener, select.EPOLLIN)
    clients: dict[int, tuple[socket.socket, hiredis.Reader]] = {}
    values: dict[bytes, bytes] = {}
    while True:
        for descriptor, _ in poller.poll():
            if descriptor == listener.fileno():
                client, _ = listener.accept()
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                clients[client.fileno()] = client, hiredis.Reader()
                poller.register(client, select.EPOLLIN)
                continue
            client, reader = clients[descriptor]
            data = client.recv(RECEIVE_BYTES)
            if not data:
                del clients[descriptor]
                client.close()
                continue
            reader.feed(data)
            said = []
            while (request := reader.gets()) is not False:
                assert isinstance(request, list)
                said.append(reply_to(request, values))
            client.sendall(b"".join(said))


if __name__ == "__main__":
    serve(int(sys.argv[1]))
