"""Records all that a proxy does: each write, close and pause of its sockets, to clients and to nodes, and its log.

Two versions of the code behave alike in a seed if they have the same transcript, which `--hashes` prints in short.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from unittest import mock
from zlib import crc32

from tests.conversations.busy import Connection
from tests.conversations.proxy import ProxyClient, StageSocket
from tests.conversations.rough import RoughConnection
from typed_raft.proxy.clients import Clients

_EFFECTS = {
    Connection: ("write", "write_eof", "close", "pause_reading", "resume_reading"),
    RoughConnection: ("abort", "shutdown"),
    ProxyClient: ("deliver", "close"),
    StageSocket: ("write", "abort", "set_paused"),
    Clients: ("warn", "report_fate", "remove"),
}


@contextmanager
def transcript() -> Iterator[list[tuple]]:
    """Yield a list that gets the time, the object's number, the name and the arguments of each effect."""
    lines: list[tuple] = []
    numbers: dict[object, int] = {}

    def recorded(method):
        def record(self, *arguments, **fields):
            loop = self.loop if isinstance(self, Clients) else getattr(self, "proxy", None) or self._proxy
            lines.append(
                (loop.time(), numbers.setdefault(self, len(numbers)), method.__name__, *map(_short, arguments))
            )
            return method(self, *arguments, **fields)

        return record

    with ExitStack() as stack:
        for owner, names in _EFFECTS.items():
            stack.enter_context(mock.patch.multiple(owner, **{name: recorded(getattr(owner, name)) for name in names}))
        yield lines


def _short(argument: object) -> object:
    if isinstance(argument, bytes | memoryview):
        return bytes(argument[:40]), crc32(argument)
    return getattr(argument, "number", argument)
