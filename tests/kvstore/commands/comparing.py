"""Comparison of our replies with those of Redis, with a tolerance for times."""

import os
import re
import time
from itertools import pairwise

from tests.kvstore.commands.reference import VERSION, Ours, Real, Reply, replies, request
from tests.sizes import sized

COMMANDS_IN_ALL = int(os.environ.get("REDIS_COMMANDS", sized(5000)))
"""The number of generated commands of all groups, and the maximum for blocking ones; half are in each protocol."""

_DOUBLE = re.compile(rb"-?\d+(\.\d+)?(e[+-]\d+)?")
_DENIAL = re.compile(
    rb"(\$\d+\r\n)?(?:[Tt]his user has no|User \S+ has no|No) permissions to \w+ (?:one of the |a |the )"
    rb"(key|channel|'[^\r]*)[^\r]*"
)

SCANS = {"SCAN": 1, "HSCAN": 2, "SSCAN": 2, "ZSCAN": 2}
"""The scan commands, and the position of the cursor among their arguments."""
UNORDERED = frozenset({"KEYS", "HKEYS", "HVALS", "SMEMBERS", "SINTER", "SUNION", "SDIFF", "SPOP", *SCANS})
"""Commands whose replies have a server-specific order."""
IN_PAIRS = frozenset({"HGETALL", "HSCAN", "ZSCAN"})
"""The unordered commands whose replies consist of pairs."""
OF_TIME = {"TTL": 10, "PTTL": 10_000, "EXPIRETIME": 10, "PEXPIRETIME": 10_000}
"""Commands whose replies depend on the time, and the tolerance for each."""
DRAWN = frozenset({"HRANDFIELD", "SRANDMEMBER", "ZRANDMEMBER"})
"""Commands with random replies, of which only the type and the length are compared."""
OF_CHANCE = frozenset({"RANDOMKEY", "TIME", "OBJECT"})
"""Commands of whose replies only the type is compared, as for a SCAN that continues from a server-specific cursor."""
OF_THE_NODE = frozenset({"CLIENT", "COMMAND", "CONFIG", "HELLO", "INFO"})
"""Commands whose replies describe the server itself; only their errors are compared."""

_NAME = re.compile(rb"(?<=Unknown Redis command )'.*?' (?=called)", re.DOTALL)
_PLACE = re.compile(rb"user_script:\d+: | script: [0-9a-f]{40}, on @user_script:\d+\.")
_POINTER = re.compile(rb"(table|function|userdata|thread): (0x[0-9a-f]+|\(nil\))")
_REVERSED = re.compile(rb"([0-9a-f]+x0|\)lin\() :(elbat|noitcnuf|atadresu|daerht)")
"""As `string.reverse` leaves it."""


def are_equal(words: tuple[str, ...], mine: Reply, theirs: Reply) -> bool:
    """Return whether the two replies to one command are equivalent."""
    return _differ_by_time_alone(words, mine, theirs) or _comparable(words, mine) == _comparable(words, theirs)


def _comparable(words: tuple[str, ...], reply: Reply) -> Reply:
    name = words[0].upper()
    kind, content = reply = with_plain_doubles(reply) if name.startswith(("Z", "BZ")) else reply
    if kind in "-+_" or content is None:
        return reply
    if name in OF_THE_NODE | OF_CHANCE or (name in SCANS and words[SCANS[name]] != "0"):
        return kind, b""
    if name in DRAWN:
        return kind, len(content) if kind == "*" else 0
    if name in SCANS:
        cursor, (inner_kind, found) = content
        return kind, (cursor, (inner_kind, _in_any_order(name, found)))
    return (kind, _in_any_order(name, content)) if name in UNORDERED | IN_PAIRS and kind in "*~%" else reply


def without_denial_wording(data: bytes) -> bytes:
    """Replies in which each ACL denial is reduced to its subject, if the server is older than its wording in 7.2."""
    return data if VERSION >= (7, 2) else _DENIAL.sub(lambda found: (b"+" if found[1] else b"") + found[2], data)


def with_plain_doubles(reply: Reply) -> Reply:
    """The reply with its doubles in one spelling, where the server's may differ from ours.

    Redis 7.0 prints 17 digits. Newer ones print as we do, but their algorithm (Grisu2) sometimes misses the shortest
    form of a number with 16 or 17 digits.
    """
    kind, content = reply
    if isinstance(content, tuple):
        return kind, tuple(map(with_plain_doubles, content))
    is_double = kind in "$," and content is not None and _DOUBLE.fullmatch(content)
    if is_double and (VERSION < (7, 2) or len(content) > 16):
        return kind, repr(float(content)).encode()
    return reply


def _in_any_order(name: str, parts: tuple[Reply, ...]) -> list[object]:
    """Return the elements of a reply, or pairs of them, as a multiset."""
    return sorted(zip(parts[::2], parts[1::2], strict=True) if name in IN_PAIRS else parts)


def _differ_by_time_alone(words: tuple[str, ...], mine: Reply, theirs: Reply) -> bool:
    name = words[0].upper()
    if name[:1] == "H" and name[1:] in OF_TIME and mine[0] == theirs[0] == "*" and len(mine[1]) == len(theirs[1]):
        return all(are_equal((name[1:],), *pair) for pair in zip(mine[1], theirs[1], strict=True))
    allowed = OF_TIME.get(name)
    if allowed is None or mine[0] != ":" or theirs[0] != ":" or min(int(mine[1]), int(theirs[1])) <= 0:
        return False
    return bool(abs(int(mine[1]) - int(theirs[1])) <= allowed)


def compare(real: Real, calls: list[tuple[str, ...]], protocol: str, together: int = 25, *, is_long=False) -> None:
    """Send both servers the same calls and compare the replies. Ours executes at most `together` calls per batch."""
    ours = Ours(together=together)
    real.reset()
    data = b"".join(request(*words) for words in [("HELLO", protocol), *calls])
    ask = real.ask_and_quit if is_long else real.ask
    expected, answered = replies(ask(data))[1:], replies(ours.ask(data))[1:]
    assert len(answered) == len(expected)
    queued: list[tuple[str, ...]] = []
    for number, (words, theirs, mine) in enumerate(zip(calls, expected, answered, strict=False)):
        if theirs == ("+", b"QUEUED"):
            queued.append(words)
        if words[0].upper() != "EXEC" or theirs[0] != "*" or theirs[1] is None or mine[1] is None:
            is_equal = are_equal(words, mine, theirs) or _counts_expired_key(words, calls[:number])
            if not is_equal and words[0].upper() == "EXEC" and theirs[1] is None and _set_expired(calls[:number]):
                return  # for Redis, that key has existed, and the data differs from here on
            assert is_equal, (words, mine, theirs)
        else:
            assert len(mine[1]) == len(theirs[1]) == len(queued)
            for part, my_part, their_part in zip(queued, mine[1], theirs[1], strict=True):
                is_equal = are_equal(part, my_part, their_part) or _counts_expired_key(part, calls[:number])
                assert is_equal, (part, my_part, their_part)
        if words[0].upper() in {"EXEC", "DISCARD", "RESET"} and theirs != ("+", b"QUEUED"):
            queued = []


def _counts_expired_key(words: tuple[str, ...], before: list[tuple[str, ...]]) -> bool:
    """Return whether Redis counts a key that was set with a past expiry time: a documented difference."""
    return words[0].upper() == "DBSIZE" and _set_expired(before)


def _set_expired(before: list[tuple[str, ...]]) -> bool:
    """True if one of these calls is a SET with an expiry time in the past."""
    now_s = time.time()
    now = {"EXAT": now_s, "PXAT": now_s * 1000}
    ends = [option for each in before if each[0].upper() == "SET" for option in pairwise(each[3:])]
    return any(end.isdecimal() and int(end) < now.get(name.upper(), 0) for name, end in ends)


def without_details(reply: Reply) -> Reply:
    """Return the reply without script positions, memory addresses and the names of unknown commands."""
    kind, content = reply
    if isinstance(content, bytes):
        text = _NAME.sub(b"", _PLACE.sub(b"", content))
        return kind, _REVERSED.sub(rb"\2", _POINTER.sub(rb"\1", text))
    return kind, content if content is None else tuple(map(without_details, content))
