"""Data as applications store it, for benchmarks, campaigns and tests. Each result depends only on the arguments.

ASCII strings with one TTL are a node's cheapest data, so they alone would hide its costs.
"""

import pickle
import socket
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from hashlib import shake_128
from itertools import islice
from typing import Final, TypeAlias

import hiredis

Command: TypeAlias = tuple[str | bytes | int, ...]

VALUE_BYTES: Final = 900
MONTH_S: Final = 30 * 86400
_WORDS: Final = ("José Muñoz", "Пётр Ильич", "山田太郎", "محمد علي", "Zoë 🙂", "Ann Smith")
_AT_ONCE: Final = 500


def _noise(number: int, size: int) -> bytes:
    return shake_128(b"%d" % number).digest(size)


def plain(number: int, size: int) -> bytes:
    """Return `size` hexadecimal digits."""
    return _noise(number, size // 2 + 1).hex().encode()[:size]


def pickled(number: int, size: int) -> bytes:
    """Return a pickle of about `size` bytes, of which only a few are not ASCII."""
    return pickle.dumps(plain(number, max(size - 18, 0)).decode(), protocol=5)


def compressed(number: int, size: int) -> bytes:
    """Return a zlib stream of about `size` bytes, in which all byte values are equally likely."""
    return zlib.compress(_noise(number, max(size - 11, 0)), level=0)


def text(number: int, size: int) -> bytes:
    """Return about `size` bytes of valid UTF-8, in one of several scripts."""
    words = f"{number} {_name(number)} ".encode()
    return (words * (size // len(words) + 1))[:size].decode(errors="ignore").encode()


def value(number: int, size: int) -> bytes:
    """Return about `size` bytes of each of the kinds above in turn."""
    return (plain, pickled, compressed, text)[number % 4](number // 4, size)


def ttl_s(number: int) -> int:
    """Return a TTL of at least a day. The TTLs of consecutive numbers are spread evenly over a month."""
    return 86400 + number * 1_601_947 % MONTH_S


def _name(number: int) -> str:
    return _WORDS[number % len(_WORDS)]


def _members(number: int) -> list[str]:
    return [f"user:{number + each}" for each in range(5)]


SHAPES: Final[Mapping[str, Callable[[int], Command]]] = {
    "ascii": lambda n: ("SET", f"page:{n:09}", plain(n, VALUE_BYTES)),
    "pickle": lambda n: ("SET", f"view:{n:09}", pickled(n, VALUE_BYTES)),
    "compressed": lambda n: ("SET", f"blob:{n:09}", compressed(n, VALUE_BYTES)),
    "text": lambda n: ("SET", f"тема:{n:09}", text(n, VALUE_BYTES)),
    "token": lambda n: ("SET", f"token:{n:016}", n, "EX", ttl_s(n)),
    "hash": lambda n: ("HSET", f"user:{n:09}", "id", n, "name", _name(n), "csrf", plain(n, 32), "lang", "es", "age", 7),
    "job": lambda n: ("HSET", f"job:{n:09}", "id", n, "status", "queued", "data", compressed(n, 400)),
    "set": lambda n: ("SADD", f"likes:{n:09}", *_members(n)),
    "list": lambda n: ("RPUSH", f"recent:{n:09}", *_members(n)),
    "zset": lambda n: ("ZADD", f"top:{n:09}", *(word for each in enumerate(_members(n), n) for word in each)),
    "zset-1": lambda n: ("ZADD", f"rate:{n:09}", 1_700_000_000 + n, f"request:{n}"),
    "stream": lambda n: ("XADD", f"events:{n:09}", f"{1_700_000_000_000 + n}-0", "name", _name(n)),
}
"""For each kind of key, the command that creates the key with a given number."""


def mixed(numbers: Iterable[int]) -> Iterator[Command]:
    """Yield the commands that create a key for each number, of all shapes in turn."""
    shapes = tuple(SHAPES.values())
    return (shapes[number % len(shapes)](number // len(shapes)) for number in numbers)


def write(port: int, commands: Iterable[Command]) -> None:
    """Pipeline commands to a port on loopback, with far less CPU time than redis-py. Raises the first error reply."""
    rest, reader = iter(commands), hiredis.Reader()
    with socket.create_connection(("127.0.0.1", port), 120) as stream:
        while some := list(islice(rest, _AT_ONCE)):
            stream.sendall(b"".join(map(hiredis.pack_command, some)))  # type: ignore[arg-type] # its stub allows one word
            for _ in some:
                while (reply := reader.gets()) is False:
                    if not (data := stream.recv(1 << 16)):
                        raise ConnectionResetError
                    reader.feed(data)
                if isinstance(reply, Exception):
                    raise reply
