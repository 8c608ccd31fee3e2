"""Clients whose keys, fields, channels, users and libraries have hard names, and who query the gateway about them."""

from collections.abc import Mapping, Set
from itertools import count
from random import Random
from typing import Final

import hiredis

from kvstore.connections.node_port import StubNode
from simulator.virtual.redis.logins import Exchange, Logins
from simulator.virtual.redis.transcript import NOT_DONE, UNKNOWN
from simulator.virtual.world.world import World

NAMES_KEPT: Final = "any bytes can be a name, and come back unchanged (docs/commands.md)"

_TEXT: Final = "wpłata Привет 鍵 🔑"
_PARTS: Final = (
    *(each.encode() for each in _TEXT.split()),
    *(b" ", b'"', b"'", b"\\", b"\r\n", b"\x1b[2J", b"\0", b"\xe9", b"\xff\xfe", b"\xed\xa0\x80", b"\x85\xa0"),
)
_STORES: Final = (
    ("SET {0} {0}", "GET {0}"),
    ("HSET {0} {0} {0}", "HGET {0} {0}"),
    ("SADD {0} {0}", "SRANDMEMBER {0}"),
    ("ZADD {0} 1 {0}", "ZRANDMEMBER {0}"),
    ("RPUSH {0} {0}", "LINDEX {0} 0"),
    ("EVAL \"return redis.call('SET', KEYS[1], ARGV[1])\" 1 {0} {0}", "GET {0}"),
)
"""Pairs of a write, and a read that returns the name."""
_QUERIES: Final = (
    *("INFO", "INFO everything", "INFO {0}", "CONFIG GET *", "CONFIG GET {0}", "CLIENT LIST", "CLIENT INFO"),
    *("SLOWLOG GET", "ACL LOG", "ACL LIST", "ACL GETUSER {0}", "MEMORY STATS", "COMMAND GETKEYS GET {0}", "ROLE"),
    *("COMMAND INFO {0}", "CLUSTER KEYSLOT {0}", "CLUSTER INFO", "SESSION NODES", "PUBLISH {0} {0}", "ECHO {0}"),
    *("PUBSUB NUMSUB {0}", "FUNCTION LIST LIBRARYNAME {0}", "SCAN 0 MATCH {0}"),
)
_MAY_BE_REFUSED: Final = (
    *("{0}", "CLIENT {0}", "CLIENT SETNAME {0}", "ACL SETUSER {0} on nopass", "ACL DRYRUN {0} GET {0}", "FCALL {0} 0"),
    *("ACL CAT {0}", "SENTINEL MASTER {0}", "OCALL {0} {0}", "CONFIG SET {0} {0}"),
)


class NodeWithText(StubNode):
    """A node whose `INFO` is not ASCII, as that of a real node with such a method or host."""

    def info(self, _wanted: Set[str], /) -> Mapping[str, Mapping[str, object]]:
        """Return one field."""
        return {"server": {"text": _TEXT}}


class HardNames:
    """Starts `rate` exchanges a second while the scenario lasts, each on a new connection to any node."""

    def __init__(self, world: World, logins: Logins, rate: float, rng: Random) -> None:
        self._world: Final = world
        self._logins: Final = logins
        self._rate: Final = rate
        self._rng: Final = rng
        self._numbers: Final = count(1)
        self._stored: Final[list[tuple[str, bytes]]] = []
        """For each acknowledged write, the command that reads it and the expected reply."""
        world.at(world.run.config.start_wait, HardNames._tick, self)

    def _tick(self) -> None:
        world, config = self._world, self._world.run.config
        if world.now < config.start_wait + config.lifetime:
            world.at(world.now + self._rng.expovariate(self._rate), HardNames._tick, self)
            self._logins.run(self._exchange())

    def _exchange(self) -> Exchange:
        rng = self._rng
        name = b"".join(rng.sample([*rng.sample(_PARTS, 3), b"<%d>" % next(self._numbers)], 4))
        word = '"{}"'.format("".join(f"\\x{byte:02x}" for byte in name))
        write, read = (each.format(word) for each in rng.choice(_STORES))
        if self._is_result(write, (yield write)):
            self._stored.append((read, name))
        if self._stored:
            read, expected = rng.choice(self._stored)
            if self._is_result(read, reply := (yield read)) and reply != expected:
                self._report(read, reply)
        yield rng.choice(_MAY_BE_REFUSED).format(word)
        for query in rng.sample(_QUERIES, 3):
            reply = yield query.format(word)
            if self._is_result(query, reply) and query == "INFO" and _TEXT not in _decoded(reply):
                self._report(query, reply)

    def _is_result(self, command: str, reply: object) -> bool:
        """Return False for an error, and report it unless an outage explains it."""
        if isinstance(reply, hiredis.ReplyError) and not str(reply).startswith((NOT_DONE, UNKNOWN)):
            self._report(command, reply)
        return not isinstance(reply, hiredis.ReplyError)

    def _report(self, command: str, reply: object) -> None:
        self._world.monitor.report(NAMES_KEPT, f"{command:.80} got the reply {reply!r:.80}", "answers")


def _decoded(reply: object) -> str:
    return reply.decode(errors="replace") if isinstance(reply, bytes) else ""
