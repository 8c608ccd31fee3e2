"""Stream commands reply as those of Redis do."""

import os
import socket
from random import Random

import pytest

from tests.kvstore.commands.comparing import are_equal
from tests.kvstore.commands.reference import VERSION, Ours, Real, Reply, replies, request
from tests.kvstore.commands.strategies_streams import generated
from tests.sizes import sized

pytestmark = pytest.mark.processes

COMMANDS = int(os.environ.get("REDIS_COMMANDS", sized(20_000)))
LENGTH = 100
_UNCOMPARED = {b"radix-tree-keys", b"radix-tree-nodes"}
if VERSION < (7, 2):  # Redis 7.0 lacks the first two, and miscounts the others after trimming
    _UNCOMPARED |= {b"inactive", b"active-time", b"entries-read", b"lag"}
_TIMES = {b"idle", b"inactive", b"seen-time", b"active-time"}
_TOLERANCE_MS = 100_000


def _without_uncompared(parts: tuple[Reply, ...]) -> list[Reply]:
    names = [at for at, (_, text) in enumerate(parts) if text in _UNCOMPARED]
    return [part for at, part in enumerate(parts) if at not in names and at - 1 not in names]


def _is_same(mine: Reply, theirs: Reply, *, is_time: bool = False) -> bool:
    """Compare two replies of XINFO or XPENDING, in which times may differ a little."""
    if mine[0] == theirs[0] == ":" and is_time and b"-1" not in {mine[1], theirs[1]}:
        return abs(int(mine[1]) - int(theirs[1])) < _TOLERANCE_MS
    if not (mine[0] == theirs[0] and isinstance(mine[1], tuple) and isinstance(theirs[1], tuple)):
        return mine == theirs
    left, right = _without_uncompared(mine[1]), _without_uncompared(theirs[1])
    is_delivery = "".join(kind for kind, _ in left) in {"$::", "$$::"}
    return len(left) == len(right) and all(
        _is_same(*pair, is_time=left[at - 1][1] in _TIMES or (is_delivery and at == len(left) - 2))
        for at, pair in enumerate(zip(left, right, strict=True))
    )


def _ask(real: Real, data: bytes) -> bytes:
    """Return the replies of Redis, which would cut long ones short if the connection were half-closed."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(60)
        connection.connect(str(real._path))
        connection.sendall(data + request("QUIT"))
        return b"".join(iter(lambda: connection.recv(2**20), b"")).removesuffix(b"+OK\r\n")


def _compare(real: Real, calls: list[tuple[str, ...]], protocol: str, together: int = 25) -> None:
    real.reset()
    data = b"".join(request(*words) for words in [("HELLO", protocol), *calls])
    expected, answered = replies(_ask(real, data))[1:], replies(Ours(together=together).ask(data))[1:]
    for words, mine, theirs in zip(calls, answered, expected, strict=True):
        if VERSION < (7, 2) and mine[0] == "-" and mine[1].endswith(b"current max_deleted_entry_id"):
            return  # Redis 7.0 accepts this XSETID, so the streams differ from here on
        if VERSION < (7, 2) and theirs[0] == "-" and theirs[1].startswith(b"ERR Unbalanced"):
            assert mine[1].startswith(b"ERR Unbalanced")
        elif words[0] in {"XINFO", "XPENDING"}:
            assert _is_same(mine, theirs), (words, mine, theirs)
        else:
            assert are_equal(words, mine, theirs), (words, mine, theirs)


@pytest.mark.sweep
@pytest.mark.parametrize("protocol", ["2", "3"])
def test_generated_stream_commands_reply_as_in_redis(real: Real, protocol: str) -> None:
    for number in range(max(COMMANDS // 2 // LENGTH, 1)):
        random = Random(f"{protocol}/{number}")
        _compare(real, generated(random, LENGTH), protocol, together=random.randint(1, 25))


@pytest.mark.parametrize(
    "trim", ["MAXLEN ~ 10", "MAXLEN ~ 2450", "MAXLEN ~ 0 LIMIT 250", "MINID ~ 777", "MAXLEN ~ 5 LIMIT 30", "MAXLEN 3"]
)
def test_trimming_a_long_stream_replies_as_in_redis(real: Real, trim: str) -> None:
    lines = [
        *(f"XADD s {number} f v" for number in range(1, 2501)),
        *("XGROUP CREATE s g 0", "XREADGROUP GROUP g ann COUNT 5 STREAMS s >", "EXPIRE s 9000", f"XTRIM s {trim}"),
        *("XINFO STREAM s FULL", "TTL s", "XREVRANGE s 2000 100", "XREADGROUP GROUP g bob STREAMS s >", "XPENDING s g"),
        *("XGROUP DESTROY s g", "XINFO STREAM s FULL"),
    ]
    _compare(real, [tuple(line.split()) for line in lines], "2", together=500)


def test_blocking_reads_do_not_block_in_a_transaction(real: Real) -> None:
    lines = [
        *("XGROUP CREATE s g $ MKSTREAM", "MULTI", "XREAD BLOCK 0 STREAMS s $"),
        *(
            "XREADGROUP GROUP g ann BLOCK 0 STREAMS s >",
            "XREAD BLOCK x STREAMS s 0",
            "XREAD BLOCK -1 STREAMS s 0",
            "EXEC",
        ),
    ]
    _compare(real, [tuple(line.split()) for line in lines], "2")
