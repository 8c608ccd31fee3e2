"""Which function answers what the node answers by itself."""

from collections.abc import Callable, Mapping
from typing import Final, TypeAlias

from kvstore.commands import introspection
from kvstore.session import connection, pubsub, x_sessions_server
from kvstore.session.connection import Connection

Answer: TypeAlias = Callable[[Connection, tuple[str, ...]], str]

ANSWERS: Final[Mapping[str, Answer]] = {
    "acl|cat": lambda _, arguments: introspection.category(arguments[2:]),
    "acl|whoami": connection.whoami,
    "auth": connection.auth,
    "changes": connection.changes,
    "client|getname": connection.client_getname,
    "client|id": connection.client_id,
    "client|info": connection.client_info,
    "client|list": x_sessions_server.client_list,
    "client|no-evict": connection.client_no_evict,
    "client|setinfo": connection.client_setinfo,
    "client|setname": connection.client_setname,
    "command": lambda asking, _: introspection.info((), asking.protocol),
    "command|count": lambda *_: introspection.count(),
    "command|docs": lambda asking, arguments: introspection.docs(arguments[2:], asking.protocol),
    "command|getkeys": lambda _, arguments: introspection.getkeys(arguments[2:]),
    "command|info": lambda asking, arguments: introspection.info(arguments[2:], asking.protocol),
    "command|list": lambda _, arguments: introspection.listed(arguments[2:]),
    "config|get": x_sessions_server.config_get,
    "discard": connection.discard,
    "echo": connection.echo,
    "hello": connection.hello,
    "info": x_sessions_server.info,
    "multi": connection.multi,
    "ping": pubsub.ping,
    "psubscribe": pubsub.subscribe,
    "pubsub|channels": pubsub.channels,
    "pubsub|numpat": pubsub.numpat,
    "pubsub|numsub": pubsub.numsub,
    "punsubscribe": pubsub.unsubscribe,
    "quit": connection.quit_,
    "raft|invite": x_sessions_server.raft,
    "raft|members": x_sessions_server.raft,
    "raft|promote": x_sessions_server.raft,
    "raft|remove": x_sessions_server.raft,
    "raft|transfer": x_sessions_server.raft,
    "raft|upgrade": x_sessions_server.raft,
    "readonly": connection.readonly,
    "readwrite": connection.readwrite,
    "reset": connection.reset,
    "select": connection.select,
    "subscribe": pubsub.subscribe,
    "unsubscribe": pubsub.unsubscribe,
    "unwatch": connection.unwatch,
}
"""A row of the table without a function stands here."""
