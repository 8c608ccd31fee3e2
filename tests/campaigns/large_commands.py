"""Stability of a cluster while every command runs on its largest possible input and other clients are active.

Three nodes on loopback get 1,000,000 small keys, a string of 8 MB, and a hash, set, sorted set and list of 500,000
members each. The commands run one by one, at each node in turn; then ten large ones run at once. Meanwhile another
client at each node, the bystander, writes and reads a key of its own. The RAFT commands that change the cluster are
left out. There may be no election, and neither a bystander nor a command may get an error.
"""

import re
import socket
import sys
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

from kvstore.commands.table import find
from protocol.net.resp_connection import encode_commands
from tests.harness.command_cases import CASES, words_of
from tests.harness.load import RECONNECT, Load, describe_latencies, in_turn
from tests.harness.nodes import Node, Nodes, until
from tests.harness.runner import Parser

MEMBERS: Final = 500_000
TIMEOUT_S: Final = 300.0
_END: Final = "end-of-replies"
_ERROR: Final = re.compile(rb"(?:^|\r\n)-([A-Z]{3}[^\r]*)")
_PER_QUEUED_COMMAND: Final = 10

_FILL: Final = """
    MSET {pairs}; MSETNX {other-pairs}; SET string {text}; SCRIPT LOAD {script}
    HSET hash {fields}; SADD set {members}; ZADD zset {scored}; RPUSH list {members}
    *XADD stream 0-* f v; XGROUP CREATE stream g 0; XREADGROUP GROUP g c STREAMS stream >
"""
_READ: Final = """
    GET string; GETRANGE string 0 -1; SUBSTR string 0 -1; GETEX string EX 9000; MGET {keys}; EXISTS {keys}
    TOUCH {keys}; KEYS *; KEYS *9?[0-4]; SCAN 0 COUNT {size}; WATCH {half-members}, UNWATCH
    HGETALL hash; HKEYS hash; HVALS hash; HMGET hash {members}; HRANDFIELD hash {size} WITHVALUES
    HSCAN hash 0 COUNT {size}; LRANGE list 0 -1; LPOS list none; LINSERT list BEFORE none v; LREM list 0 {middle}
    SMEMBERS set; SMISMEMBER set {members}; SRANDMEMBER set {half}; SSCAN set 0 COUNT {size}; SDIFF set none
    SINTER set set; SINTERCARD 2 set set; SUNION set set
    ZRANGE zset 0 -1 WITHSCORES; ZREVRANGE zset 0 -1; ZRANGEBYSCORE zset -inf +inf; ZREVRANGEBYSCORE zset +inf -inf
    ZRANGEBYLEX zset [m +; ZREVRANGEBYLEX zset + [m; ZLEXCOUNT zset [m +; ZMSCORE zset {members}
    ZRANDMEMBER zset {size}; ZSCAN zset 0 COUNT {size}; ZDIFF 2 zset none; ZINTER 2 zset set; ZINTERCARD 2 zset set
    ZUNION 2 zset set; XRANGE stream - +; XREVRANGE stream + -; XREAD STREAMS stream 0; XINFO STREAM stream FULL COUNT 0
    XPENDING stream g - + {size}; XCLAIM stream g d 0 {ids}; XAUTOCLAIM stream g c 0 0 COUNT {size}
    BITCOUNT string; GEOPOS zset {members}; GEOSEARCH zset FROMLONLAT -180 -85 BYBOX 99 99 km DESC
    SORT_RO list ALPHA; SORT_RO set BY w* GET v*; PFCOUNT {members}
    EVAL {script} 1 set; EVAL_RO {script} 1 set; EVALSHA {sha} 1 set; EVALSHA_RO {sha} 1 set; PUBLISH channel {text}
    FUNCTION LOAD REPLACE {library}, FCALL count 1 set; FCALL_RO count 1 set; FUNCTION LIST; FUNCTION STATS
    FUNCTION DUMP; FUNCTION RESTORE {libraries} FLUSH, FUNCTION DELETE library; FUNCTION FLUSH
"""
_LOCAL: Final = """
    ECHO {text}; PING {text}; INFO; CHANGES $; CONFIG GET *; RAFT MEMBERS; RAFT SCRUB; ACL CAT; ACL WHOAMI
    AUTH default any
    SESSION ATTACH; SESSION CLUSTER; SESSION NODES; SESSION DOWN 127.0.0.1 1; SESSION MESSAGES; SESSION LEADER
    CLIENT GETNAME; CLIENT ID; CLIENT INFO; CLIENT LIST; CLIENT NO-EVICT on; CLIENT SETINFO lib-name n
    CLIENT TRACKING ON OPTIN, CLIENT CACHING YES, MGET {keys}; CLIENT GETREDIR; CLIENT TRACKINGINFO
    SESSION INVALIDATIONS
    CLIENT SETNAME n; COMMAND COUNT; COMMAND DOCS; COMMAND GETKEYS DEL {keys}; COMMAND INFO; COMMAND LIST; HELLO 2
    READONLY, READWRITE; RESET; SELECT 1; QUIT; MULTI, MSET {pairs}, DISCARD; MULTI, *INCR number, EXEC
    SUBSCRIBE {keys}, UNSUBSCRIBE; PSUBSCRIBE {keys}, PUNSUBSCRIBE; PUBSUB CHANNELS; PUBSUB NUMPAT
    PUBSUB NUMSUB {keys}; ASKING; ROLE; CLUSTER INFO; CLUSTER KEYSLOT {text}; CLUSTER MYID; CLUSTER NODES
    CLUSTER SHARDS; CLUSTER SLOTS; SENTINEL CKQUORUM mymaster; SENTINEL GET-MASTER-ADDR-BY-NAME mymaster
    SENTINEL MASTER mymaster; SENTINEL MASTERS; SENTINEL MYID; SENTINEL REPLICAS mymaster
    SSUBSCRIBE {keys}, SUNSUBSCRIBE; PUBSUB SHARDNUMSUB {keys}; SPUBLISH channel {text}
    SENTINEL SENTINELS mymaster; SENTINEL SLAVES mymaster; REPLCONF capa eof
    ACL DRYRUN default DEL {keys}; ACL GENPASS 4096; ACL LOG; COMMAND GETKEYSANDFLAGS DEL {keys}; MEMORY STATS
    CLIENT KILL TYPE pubsub; CLIENT UNBLOCK 1; CLIENT NO-TOUCH ON; CLIENT REPLY OFF, ECHO {text}, CLIENT REPLY ON
    MONITOR, ECHO {text}, EXISTS {keys}, RESET; SLOWLOG GET -1; SLOWLOG LEN; SLOWLOG RESET; CONFIG RESETSTAT
"""
_WRITE: Final = """
    GETSET string {text}; SETEX string 9000 {text}; PSETEX string 9000000 {text}; RENAME string a; RENAMENX a string
    SETNX a {text}; GETDEL a; SETRANGE a 0 {text}; DEL a; APPEND a {text}; DEL a
    PFADD a {members}; PFADD a {text}; DEL a; SETRANGE a 11000 x, SETRANGE b 11000 y, LCS a b IDX, DEL a b
    COPY list a; LMPOP 1 a LEFT COUNT {size}
    SELECT 2, SADD a {movable-members}, MOVE a 3; SELECT 2, SWAPDB 2 3, FLUSHDB
"""
_WRITE_VARIANTS: Final = """
    HMSET a {fields}; HDEL a {members}; LPUSH a {members}; BLMPOP 1 1 a LEFT COUNT {size}
    RPUSH a v, LPUSHX a {members}; LPOP a {size}; RPUSHX a {members}; RPOP a {size}; DEL a
    SDIFFSTORE a set none; SREM a {members}; SINTERSTORE a set set; SPOP a {size}; SUNIONSTORE a set set; UNLINK a
    ZDIFFSTORE a 2 zset none; ZPOPMIN a {size}; ZINTERSTORE a 2 zset set; ZPOPMAX a {size}
    ZUNIONSTORE a 2 zset set; ZMPOP 1 a MIN COUNT {size}; ZRANGESTORE a zset 0 -1; BZMPOP 1 1 a MAX COUNT {size}
"""
_AT_ONCE: Final = """
    KEYS *; HGETALL hash; LRANGE list 0 -1; SINTER set set; ZUNION 2 zset set; MGET {keys}; SET string {text}
    SUNIONSTORE a set set; MSET {pairs}; EVAL {script} 1 set
"""
_REMOVE: Final = """
    LTRIM list 0 {half}; HDEL hash {half-members}; ZREMRANGEBYRANK zset 0 {half}; ZREM zset {half-members}
    ZREMRANGEBYLEX zset [{middle} +; ZREMRANGEBYSCORE zset -inf +inf; DEL {keys}; UNLINK {other-keys}
    XACK stream g {ids}; XDEL stream {ids}; XTRIM stream MAXLEN 9; XGROUP DESTROY stream g
    DEL set; FLUSHDB; SET string {text}, FLUSHALL
"""


def _steps(text: str) -> list[str]:
    return [step.strip() for step in text.replace("\n", ";").split(";") if step.strip()]


def commands_of(step: str, size: int) -> Iterator[tuple[str, ...]]:
    """Yield the arguments of each command in `step`, a comma-separated list of command lines.

    A line that starts with `*` is yielded `size / 10` times.
    """
    for line in step.split(", "):
        words = words_of(line.removeprefix("*"), size)
        yield from [words] * (size // _PER_QUEUED_COMMAND if line.startswith("*") else 1)


def names_in(steps: Sequence[str]) -> set[str]:
    """Return the names of the commands and subcommands that these steps use."""
    return {find(words).name for step in steps for words in commands_of(step, _PER_QUEUED_COMMAND)}


def plan(*, is_quick: bool = False) -> list[list[str]]:
    """Return the campaign's steps (comma-separated command lines), in groups whose steps run concurrently.

    A command that has no step of its own here uses its line from `command_cases.CASES`, on the large keys.
    """
    before, after = _steps(_FILL + _READ + _LOCAL), _steps(_WRITE)
    covered = names_in([*before, *after, *_steps(_WRITE_VARIANTS + _REMOVE)])
    others = [case.line for case in CASES if not names_in([case.line]) <= covered]
    others.append("CONFIG SET notify-keyspace-events K, DEL new")  # no class of events, so none is published
    after += [] if is_quick else _steps(_WRITE_VARIANTS)
    return [*([step] for step in (*before, *others, *after)), _steps(_AT_ONCE), *([step] for step in _steps(_REMOVE))]


def send(node: Node, commands: Sequence[tuple[str, ...]]) -> bytes:
    """Send commands on a new connection and return the replies unparsed. A broken connection counts as an error."""
    request, end = encode_commands([*commands, ("PING", _END)], "latin-1"), f"{_END}\r\n".encode()
    received = bytearray()
    try:
        with socket.create_connection((node.endpoint.host, node.endpoint.port), TIMEOUT_S) as connection:
            connection.sendall(request)
            while not received.endswith(end) and (data := connection.recv(2**20)):
                received += data
    except OSError as error:
        return f"-CONNECTION {error}\r\n".encode()
    is_complete = received.endswith(end) or commands[-1] == ("QUIT",)
    return bytes(received) + (b"" if is_complete else b"-CONNECTION closed\r\n")


def _error_in(replies: bytes) -> str:
    found = _ERROR.search(replies)
    return "" if found is None else found[1].decode("latin-1")


def _run_step(node: Node, step: str, size: int) -> str:
    """Run a step, print how it went, and return its error, if any."""
    commands, began = list(commands_of(step, size)), time.monotonic()
    error = _error_in(send(node, commands))
    sys.stdout.write(f"{step:52}{time.monotonic() - began:7.2f} s  {error}".rstrip() + "\n")
    return error


def check(nodes: Nodes, groups: list[list[str]], size: int) -> Iterator[str]:
    """Run the plan and print the results; yield each election and error."""
    bystanders, began, term = Load(pause_s=0.05), time.monotonic(), until(nodes.term, "no node replies", TIMEOUT_S)
    for node in nodes.all:
        request = in_turn(("SET", node.name, "v"), ("GET", node.name))
        bystanders.add(partial(node.endpoint.connect, timeout_s=TIMEOUT_S), partial(_on_new_connection, request))
    with bystanders, ThreadPoolExecutor(10) as threads:
        for number, group in enumerate(groups):
            if len(group) > 1:
                print(f"The next {len(group)} run at once.")
            places = (nodes.all[(number + each) % len(nodes.all)] for each in range(len(group)))
            yield from filter(None, threads.map(partial(_run_step, size=size), places, group))
            term_before, term = term, max(term, until(nodes.term, "no node replies", TIMEOUT_S))
            if term > term_before:
                yield f"an election: the term went from {term_before} to {term}"
            sys.stdout.flush()
    print(f"{2 * size:,} keys and collections of {size:,} in {time.monotonic() - began:.0f} s.")
    print(f"Bystanders: {describe_latencies(bystanders.latencies_s())}")
    yield from (f"a bystander got {error}" for error in sorted(set(map(repr, bystanders.exceptions))))


def _on_new_connection(request: Callable[[object], object], store: object) -> object:
    request(store)
    return RECONNECT


def add_options(parser: Parser) -> None:
    parser.number("--scale", 1.0, "share of the full size", least=0.001, most=1)
    parser.add_argument("--quick", action="store_true", help="skip the commands that only fill or empty one more copy")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        nodes.elections.end()  # every election counts here, also if the machine was busy
        yield from check(nodes, plan(is_quick=options.quick), round(MEMBERS * options.scale))
