"""Commands that a node handles without the leader: their dispatch table, and INFO, CONFIG GET, CLIENT LIST and RAFT.

Most values of INFO and CONFIG GET are constants that client libraries look for; the node supplies the rest.
"""

from collections.abc import Callable, Mapping
from typing import Final, TypeAlias

from kvstore.commands.admin import introspection
from kvstore.commands.table import COMMANDS
from kvstore.execution.errors import SYNTAX, CommandError
from kvstore.execution.glob import matcher
from kvstore.execution.spec import REDIS_VERSION
from kvstore.keyspace.records import DATABASES
from kvstore.resp import replies
from kvstore.resp.text import ascii_lower, integer
from kvstore.session import connection, pubsub
from kvstore.session.connection import Connection
from kvstore.session.discovery import key_slot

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
"""Defaults for CONFIG GET: the Redis settings that match this server, where a write is durable before its reply."""


def info(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle INFO [section ...]."""
    told = dict(connection.node.info())
    told["replication"] = {**told.get("replication", {}), **connection.discovery.replication()}
    wanted = {ascii_lower(section) for section in arguments[1:]} or _ALL_SECTIONS
    sections = [name for name in dict.fromkeys((*_INFO, *told)) if name in wanted or wanted & _ALL_SECTIONS]
    return replies.verbatim("\r\n".join(_section(name, told) for name in sections), connection.protocol)


def _section(name: str, told: Mapping[str, Mapping[str, object]]) -> str:
    facts = {**_INFO.get(name, {}), **told.get(name, {})}
    return f"# {name.capitalize()}\r\n" + "".join(f"{fact}:{value}\r\n" for fact, value in facts.items())


def config_get(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CONFIG GET pattern [pattern ...]."""
    settings = {**_CONFIG, **connection.node.config()}
    patterns = [matcher(ascii_lower(pattern)) for pattern in arguments[2:]]
    found = [name for name in settings if any(matches(name) for matches in patterns)]
    return replies.mapping([(replies.bulk(name), replies.bulk(settings[name])) for name in found], connection.protocol)


def raft(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle RAFT INVITE, MEMBERS, PROMOTE, REMOVE, TRANSFER and UPGRADE, which the `typed-raft` command sends."""
    return replies.bulk(connection.node.manage((ascii_lower(arguments[1]), *arguments[2:])))


def client_list(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT LIST [TYPE type | ID id [id ...]]."""
    clients = connection.node.clients()
    match [ascii_lower(argument) for argument in arguments[2:]]:
        case []:
            pass
        case ["type", type_]:
            if type_ not in {"normal", "master", "replica", "slave", "pubsub"}:
                raise CommandError(f"ERR Unknown client type '{type_}'")
            clients = [client for client in clients if type_ == ("pubsub" if " flags=P" in client else "normal")]
        case ["id", *ids] if ids:
            wanted = tuple(f"id={_client_id(each)} " for each in ids)
            clients = [client for client in clients if client.startswith(wanted)]
        case _:
            raise CommandError(SYNTAX)
    return replies.verbatim("".join(clients), connection.protocol)


def _client_id(text: str) -> int:
    number = integer(text)
    if number is None or number < 1:
        raise CommandError("ERR Invalid client ID")
    return number


def _help(_: Connection, arguments: tuple[str, ...]) -> str:
    return introspection.help_(arguments[0])


LocalHandler: TypeAlias = Callable[[Connection, tuple[str, ...]], str]

LOCAL_HANDLERS: Final[Mapping[str, LocalHandler]] = {
    **{f"{name}|help": _help for name, command in COMMANDS.items() if command.subcommands},
    "acl|cat": lambda _, arguments: introspection.category(arguments[2:]),
    "acl|whoami": connection.whoami,
    "asking": lambda *_: replies.OK,
    "auth": connection.auth,
    "changes": connection.changes,
    "client|getname": connection.client_getname,
    "client|id": connection.client_id,
    "client|info": connection.client_info,
    "client|list": client_list,
    "client|no-evict": connection.client_no_evict,
    "client|setinfo": connection.client_setinfo,
    "client|setname": connection.client_setname,
    "cluster|info": lambda asking, _: asking.discovery.cluster_info(asking.protocol),
    "cluster|keyslot": lambda _, arguments: replies.integer(key_slot(arguments[2])),
    "cluster|myid": lambda asking, _: asking.discovery.myid(),
    "cluster|nodes": lambda asking, _: asking.discovery.nodes(asking.protocol),
    "cluster|shards": lambda asking, _: asking.discovery.shards(asking.protocol),
    "cluster|slots": lambda asking, _: asking.discovery.slots(asking.protocol),
    "command": lambda asking, _: introspection.info((), asking.protocol),
    "command|count": lambda *_: introspection.count(),
    "command|docs": lambda asking, arguments: introspection.docs(arguments[2:], asking.protocol),
    "command|getkeys": lambda _, arguments: introspection.getkeys(arguments[2:]),
    "command|info": lambda asking, arguments: introspection.info(arguments[2:], asking.protocol),
    "command|list": lambda _, arguments: introspection.listed(arguments[2:]),
    "config|get": config_get,
    "discard": connection.discard,
    "echo": connection.echo,
    "hello": connection.hello,
    "info": info,
    "multi": connection.multi,
    "ping": pubsub.ping,
    "psubscribe": pubsub.subscribe,
    "punsubscribe": pubsub.unsubscribe,
    "quit": connection.quit_,
    "raft|invite": raft,
    "raft|members": raft,
    "raft|promote": raft,
    "raft|remove": raft,
    "raft|transfer": raft,
    "raft|upgrade": raft,
    "readonly": connection.readonly,
    "readwrite": connection.readwrite,
    "reset": connection.reset,
    "role": lambda asking, _: asking.discovery.role(),
    "select": connection.select,
    "sentinel|ckquorum": lambda asking, _: asking.discovery.check_quorum(),
    "sentinel|get-master-addr-by-name": lambda asking, arguments: asking.discovery.master_address(arguments[2]),
    "sentinel|master": lambda asking, arguments: asking.discovery.master(arguments[2], asking.protocol),
    "sentinel|masters": lambda asking, _: asking.discovery.masters(asking.protocol),
    "sentinel|myid": lambda asking, _: asking.discovery.myid(),
    "sentinel|replicas": lambda *_: replies.array([]),
    "sentinel|sentinels": lambda asking, _: asking.discovery.sentinels(asking.protocol),
    "sentinel|slaves": lambda *_: replies.array([]),
    "subscribe": pubsub.subscribe,
    "unsubscribe": pubsub.unsubscribe,
    "unwatch": connection.unwatch,
}
"""Handlers by command name, for every entry of the command table that has no `run` function."""
