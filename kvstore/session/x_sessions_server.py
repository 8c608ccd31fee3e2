"""The commands with which clients ask about the node: most of what they look for is the same on every one."""

from collections.abc import Mapping
from typing import Final

from kvstore.execution.errors import SYNTAX, Refusal
from kvstore.execution.glob import matcher
from kvstore.execution.spec import REDIS_VERSION
from kvstore.keyspace.records import DATABASES
from kvstore.resp import replies
from kvstore.resp.text import folded, integer
from kvstore.session.connection import Connection

_INFO: Final[Mapping[str, Mapping[str, object]]] = {
    "server": {"redis_version": REDIS_VERSION, "redis_mode": "standalone"},
    "clients": {},
    "memory": {},
    "persistence": {"loading": 0},
    "stats": {},
    "replication": {"role": "master", "connected_slaves": 0},
    "cluster": {"cluster_enabled": 0},
    "keyspace": {},
}
_ALL_SECTIONS: Final = frozenset({"all", "default", "everything"})

_CONFIG: Final[Mapping[str, str]] = {
    "appendfsync": "always",
    "appendonly": "yes",
    "databases": str(DATABASES),
    "maxmemory": "0",
    "maxmemory-policy": "noeviction",
    "notify-keyspace-events": "",
    "save": "",
    "timeout": "0",
}
"""What is written is durable when it is answered, as if these were Redis' settings."""


def info(connection: Connection, arguments: tuple[str, ...]) -> str:
    """INFO [section ...]."""
    told = connection.node.info()
    wanted = {folded(section) for section in arguments[1:]} or _ALL_SECTIONS
    sections = [name for name in dict.fromkeys((*_INFO, *told)) if name in wanted or wanted & _ALL_SECTIONS]
    return replies.verbatim("\r\n".join(_section(name, told) for name in sections), connection.protocol)


def _section(name: str, told: Mapping[str, Mapping[str, object]]) -> str:
    facts = {**_INFO.get(name, {}), **told.get(name, {})}
    return f"# {name.capitalize()}\r\n" + "".join(f"{fact}:{value}\r\n" for fact, value in facts.items())


def config_get(connection: Connection, arguments: tuple[str, ...]) -> str:
    """CONFIG GET pattern [pattern ...]."""
    settings = {**_CONFIG, **connection.node.config()}
    patterns = [matcher(folded(pattern)) for pattern in arguments[2:]]
    found = [name for name in settings if any(matches(name) for matches in patterns)]
    return replies.mapping([(replies.bulk(name), replies.bulk(settings[name])) for name in found], connection.protocol)


def raft(connection: Connection, arguments: tuple[str, ...]) -> str:
    """RAFT INVITE or MEMBERS, RAFT PROMOTE, REMOVE or TRANSFER node wish, RAFT UPGRADE wish: `typed-raft` asks so."""
    return replies.bulk(connection.node.manage((folded(arguments[1]), *arguments[2:])))


def client_list(connection: Connection, arguments: tuple[str, ...]) -> str:
    """CLIENT LIST [TYPE type | ID id [id ...]]."""
    clients = connection.node.clients()
    match [folded(argument) for argument in arguments[2:]]:
        case []:
            pass
        case ["type", type_]:
            if type_ not in {"normal", "master", "replica", "slave", "pubsub"}:
                raise Refusal(f"ERR Unknown client type '{type_}'")
            clients = [client for client in clients if type_ == ("pubsub" if " flags=P" in client else "normal")]
        case ["id", *ids] if ids:
            wanted = tuple(f"id={_client_id(each)} " for each in ids)
            clients = [client for client in clients if client.startswith(wanted)]
        case _:
            raise Refusal(SYNTAX)
    return replies.verbatim("".join(clients), connection.protocol)


def _client_id(text: str) -> int:
    number = integer(text)
    if number is None or number < 1:
        raise Refusal("ERR Invalid client ID")
    return number
