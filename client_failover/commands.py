"""The kinds of commands, by the way in which a resumable connection sends them.

The names are listed here so that a client need not import the command table; a test compares the two. An unknown
command counts as a write.
"""

import math
from collections.abc import Iterable
from functools import lru_cache
from typing import Final, Literal, NamedTuple, TypeAlias

from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower, integer

Kind: TypeAlias = Literal[
    "read", "feed", "write", "blocking", "state", "subscribe", "exec", "client", "local", "discovery"
]
"""`read` may be repeated, and `write` needs a session. `feed` is a read that `SESSION RUN` does not take. `state`
changes the connection, or gives its ID. `local` never reaches a node. `discovery` is a read of the nodes' addresses.
"""

_NAMES: Final[dict[Kind, str]] = {
    "read": """
        asking bitcount bitfield_ro bitpos command dbsize dump echo exists expiretime geodist geohash geopos
        georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hexpiretime hget hgetall hkeys hlen
        hmget hpexpiretime hpttl hrandfield hscan hstrlen httl hvals info keys lcs lindex llen lpos lrange memory mget
        object ocall_ro pexpiretime pfcount ping pttl pubsub raft randomkey role scan scard sdiff sinter
        sintercard sismember slowlog smembers smismember sort_ro srandmember sscan strlen substr sunion time touch ttl
        type xinfo xlen xpending xrange xrevrange zcard zcount zdiff zinter zintercard zlexcount zmscore zrandmember
        zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion
    """,
    "blocking": "blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin changes wait waitaof xread xreadgroup",
    "state": "auth discard hello monitor multi readonly readwrite reset select unwatch watch",
    "subscribe": "psubscribe punsubscribe ssubscribe subscribe sunsubscribe unsubscribe",
    "discovery": "cluster sentinel",
    "exec": "exec",
    "client": "client",
    "local": "quit session sync psync post host:",
}
KINDS: Final[dict[str, Kind]] = {
    spelling: kind for kind, names in _NAMES.items() for name in names.split() for spelling in (name, name.upper())
}

_NOT_SHARED: Final = """
    acl asking command config echo function info memory ping pubsub raft replconf role script slowlog
"""
NOT_SHARED: Final = frozenset(_NOT_SHARED.split())
"""The reads and writes that concern the connection or its node, and so never go on a shared connection."""
_QUICK: Final = """
    append bitfield_ro dbsize decr decrby del delex delifeq exists expire expireat expiretime get getbit getdel getex
    getset hdel hexists hexpire hexpireat hexpiretime hget hgetdel hgetex hincrby hincrbyfloat hlen hmget hmset hpersist
    hpexpire hpexpireat hpexpiretime hpttl hset hsetex hsetnx hstrlen httl incr incrby incrbyfloat lastsave llen lpop
    lpush lpushx mget move mset persist pexpire pexpireat pexpiretime pfadd psetex pttl publish renamenx rpop rpush
    rpushx sadd scard set setbit setex setnx sismember smismember smove spop spublish srem strlen swapdb time touch ttl
    type unlink xack xadd xautoclaim xclaim xdel xlen xsetid zadd zcard zcount zincrby zlexcount zmscore zpopmax zpopmin
    zrank zrem zrevrank zscore
"""
QUICK: Final = frozenset(spelling for name in _QUICK.split() for spelling in (name, name.upper()))
"""The reads and writes with the flag `fast`, and those that lack it only because Redis may free or allocate a large
value for them, such as SET. Any other may be slow.
"""
_RETURN_VALUES: Final = """
    get getdel getex getset hget hgetdel hgetex hmget lpop mget rpop spop xautoclaim xclaim zpopmax zpopmin
"""
SHORT_REPLIES: Final = QUICK - {*_RETURN_VALUES.split(), *_RETURN_VALUES.upper().split()}
"""The quick commands that return no stored value."""
_NAME_MAX: Final = 32
SCRIPTS: Final = frozenset({"eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro"})
BLOCKING_POPS: Final = frozenset({"blmpop", "blpop", "brpop", "bzmpop", "bzpopmax", "bzpopmin"})
POPS: Final = BLOCKING_POPS | {"lmpop", "lpop", "rpop", "spop", "zmpop", "zpopmax", "zpopmin"}
"""The commands whose reply is the only copy of their elements."""
NO_ELEMENTS: Final = (b"-", b"+", b"_", b"$-1", b"*-1", b"*0", b"~0")
"""The starts of the replies with which a command has taken nothing."""

BLOCKING_READS: Final = frozenset({"changes", "wait", "waitaof", "xread"})
NOT_QUEUED: Final = frozenset({"discard", "exec", "multi", "quit", "reset", "watch"})
"""The commands that run at once inside MULTI."""

_CLIENT: Final[dict[str, Kind]] = {
    **dict.fromkeys(("id", "info", "no-evict", "no-touch", "setinfo", "setname", "tracking"), "state"),
    "reply": "local",
}
_REFUSED: Final = {
    "session": "ERR unknown command 'SESSION': this connection already has a session",
    "cluster": "ERR This instance has cluster support disabled",
    "sentinel": "ERR unknown command 'SENTINEL': connect to the proxy as to a single Redis",
}
_OPTIONS_FROM: Final = {"xread": 1, "xreadgroup": 1, "changes": 2}
_OPTION_WORDS: Final = {"block": 2, "group": 3, "count": 2, "prefix": 2}


def local_error(request: Request) -> str:
    """Return the reply to a `local` or `discovery` request that is refused."""
    return _REFUSED.get(ascii_lower(request[0])) or f"ERR {request[0].upper()} needs a plain connection to a node"


def kind_of(request: Request) -> Kind:
    """Return the kind of a request. A stream read is `blocking` only with a valid timeout."""
    name = request[0] if request[0] in KINDS else ascii_lower(request[0])
    kind = KINDS.get(name, "write")
    if kind == "client":
        return _CLIENT.get(ascii_lower(request[1]), "read") if len(request) > 1 else "read"
    if kind == "blocking" and timeout_of(request) is None:
        name = ascii_lower(request[0])
        return "feed" if name == "changes" else "read" if name in BLOCKING_READS else "write"
    if name in _READ_SUBCOMMANDS and len(request) > 1 and ascii_lower(request[1]) in _READ_SUBCOMMANDS[name]:
        return "read"
    return kind


def is_bare(request: Request, name: str) -> bool:
    """Return True if a request is the command `name`, without arguments."""
    return len(request) == 1 and ascii_lower(request[0]) == name


def whole_transaction(first: Request, rest: Iterable[Request]) -> list[Request]:
    """Return the requests from a MULTI to its EXEC, if that has arrived and all between only read or write data."""
    block = [first]
    for request in rest if is_bare(first, "multi") else ():
        block.append(request)
        if shared_kind(request) is None:
            return block if is_bare(request, "exec") else []
    return []


def shared_kind(request: Request) -> Kind | None:
    """Return `read` or `write` for a request that may go on a connection that clients share; otherwise None."""
    return _shared_kind_of_name(request[0]) if len(request[0]) <= _NAME_MAX else None


@lru_cache(maxsize=512)
def _shared_kind_of_name(spelling: str) -> Kind | None:
    name = ascii_lower(spelling)
    kind = KINDS.get(name, "write")
    return kind if kind in {"read", "write"} and name not in NOT_SHARED else None


_READ_SUBCOMMANDS: Final = {
    "acl": ("cat", "dryrun", "getuser", "list", "users", "whoami"),
    "config": ("get",),
    "function": ("list",),
    "script": ("exists",),
}


class Timeout(NamedTuple):
    """The timeout of a blocking command: its position among the words, its unit, and its length (infinite for 0)."""

    position: int
    unit_s: float
    seconds: float

    def shortened(self, request: Request, seconds: float) -> Request:
        """Return the request with another timeout, of at least one millisecond."""
        milliseconds = max(math.ceil(seconds * 1000), 1)
        word = f"{milliseconds / 1000:.3f}" if self.unit_s == 1 else str(milliseconds)
        return [*request[: self.position], word, *request[self.position + 1 :]]


def timeout_of(request: Request) -> Timeout | None:
    """Return the timeout of a command that may block; None if it has none, or an invalid one."""
    name = ascii_lower(request[0])
    try:
        if name in _OPTIONS_FROM:
            position, unit_s = _after_block_option(request, _OPTIONS_FROM[name]), 0.001
        else:
            position = 1 if name in {"blmpop", "bzmpop"} else len(request) - 1
            unit_s = 0.001 if name.startswith("wait") else 1
        word = request[position]
        seconds = (float(word) if unit_s == 1 else int(word)) * unit_s
    except IndexError, ValueError, OverflowError:
        return None
    is_valid = position > 0 and -1 < seconds * 1000 <= 2**63 - 2**40 and word == word.strip() and "_" not in word
    is_valid = is_valid and (unit_s == 1 or integer(word) is not None)
    return Timeout(position, unit_s, seconds if seconds > 0 else math.inf) if is_valid else None


def _after_block_option(request: Request, position: int) -> int:
    """Return the position of the last BLOCK's argument, as a node takes the last; 0 if there is none."""
    found = 0
    while position < len(request) and (option := ascii_lower(request[position])) != "streams":
        found = position + 1 if option == "block" else found
        position += _OPTION_WORDS.get(option, 1)
    return found
