"""The proxy's own replies to the commands that libraries send when they connect, for an outage.

A Redis that is loading its data still answers them. So libraries expect no error, and some never repeat a failed
version check. The replies hold only what is true of every cluster, and the next node gets the settings. A login always
needs a node.

- `INFO` has `loading:1`, and the fields that never change, such as `redis_version`. A section that only a node knows,
  such as `keyspace`, gives `LOADING`.
- `HELLO`, `SELECT`, `CLIENT SETNAME`, `CLIENT SETINFO` and `ECHO` reply as usual. `HELLO` gives the client ID 0.
- `AUTH`, `HELLO` with `AUTH`, and `PING` get `LOADING`.

The client must have logged in before the outage, unless the proxy has seen that the cluster needs no password.
Otherwise, all these commands get `LOADING`. Only the first command of a handshake waits the whole timeout. The others,
and the request right after them, wait 1.25 s each.

The proxy cannot check a user's permissions for these commands. If the user may not run `SELECT`, the connection ends
with an error after the outage, before any further command executes.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Final

from client_failover.state import ConnectionState
from protocol.resp import replies
from protocol.resp.constants import DATABASES, HELLO_VERSION, REDIS_VERSION
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower, integer

_INFO: Final[Mapping[str, str]] = {
    "server": f"redis_version:{REDIS_VERSION}\r\nredis_mode:standalone",
    "memory": "maxmemory_policy:noeviction",
    "persistence": "loading:1",
    "replication": "role:master",
    "cluster": "cluster_enabled:0",
}
_ALL_SECTIONS: Final = frozenset({"all", "default", "everything"})
_NAME: Final = re.compile(r"[!-~]*")
_HANDSHAKE: Final = frozenset({"auth", "client", "echo", "hello", "info", "select"})
_SUBSCRIBE: Final = frozenset({"psubscribe", "ssubscribe", "subscribe"})
_WHILE_SUBSCRIBED: Final = _SUBSCRIBE | {"ping", "punsubscribe", "sunsubscribe", "unsubscribe"}


def only_subscribes(requests: Iterable[Request]) -> bool:
    """Return True if, apart from a handshake, the first request subscribes, and all are those of a subscriber."""
    names = (name for request in requests if (name := ascii_lower(request[0])) not in _HANDSHAKE)
    return next(names, "") in _SUBSCRIBE and all(name in _WHILE_SUBSCRIBED for name in names)


def handshake_reply(request: Request, state: ConnectionState) -> str | None:
    """Return the reply to a request outside a transaction, and record its setting. Return None if it needs a node."""
    if (command := ascii_lower(request[0])) not in _HANDSHAKE:
        return None
    match [command, *map(ascii_lower, request[1:])]:
        case ["info", *sections]:
            return _info(set(sections), _protocol(state))
        case ["echo", _]:
            return replies.bulk(request[1])
        case ["client", "maint_notifications", *_]:  # redis-py tolerates this error, but not LOADING
            return replies.error(f"ERR unknown subcommand '{request[1]}'. Try CLIENT HELP.")
        case words if _is_valid_setting(words):
            state.record(request)
            return _hello(_protocol(state)) if command == "hello" else replies.OK
        case _:
            return None


def _is_valid_setting(words: list[str]) -> bool:
    match words:
        case ["select", db]:
            return integer(db) in range(DATABASES)
        case (
            ["hello", "2" | "3", "setname", _]
            | ["client", "setname", _]
            | ["client", "setinfo", "lib-name" | "lib-ver", _]
        ):
            return _NAME.fullmatch(words[-1]) is not None
        case _:
            return words in (["hello"], ["hello", "2"], ["hello", "3"])


def _protocol(state: ConnectionState) -> replies.Protocol:
    return 3 if state.is_resp3() else 2


def _info(sections: set[str], protocol: replies.Protocol) -> str | None:
    """Return None if a section is named that only a node knows. An empty `keyspace` would mean an empty store."""
    if sections - _ALL_SECTIONS - _INFO.keys():
        return None
    names = [name for name in _INFO if name in sections or not sections or sections & _ALL_SECTIONS]
    return replies.verbatim("\r\n".join(f"# {name.capitalize()}\r\n{_INFO[name]}\r\n" for name in names), protocol)


def _hello(protocol: replies.Protocol) -> str:
    fields = {
        "server": replies.bulk("redis"),
        "version": replies.bulk(HELLO_VERSION),
        "proto": replies.integer(protocol),
        "id": replies.integer(0),  # only a node assigns IDs, and never this one
        "mode": replies.bulk("standalone"),
        "role": replies.bulk("master"),
        "modules": replies.array([]),
    }
    return replies.named(fields, protocol)
