"""The delivery of invalidation messages: to the right connection, in its protocol, and within the ACL rules."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from kvstore.connections.clients import Recipient
from kvstore.connections.connection import Connection
from protocol.resp import invalidations
from protocol.resp.replies import Protocol


class _Route(NamedTuple):
    """The connection that gets a tracking client's invalidations, and the protocol of their encoding."""

    target: Recipient
    protocol: Protocol


def invalidate(connection: Connection, keys: Sequence[str] | None) -> None:
    """Tell a tracking client to drop keys from its cache, or all keys for None.

    A message never names a key that its recipient may not read: the client drops all keys instead.
    """
    if (route := _find_route(connection)) is not None:
        is_readable = keys is not None and all(map(connection.may_read, keys))
        connection.clients.notify(route.target.id, _encode(connection, route, keys if is_readable else None))


def broadcast(connections: Iterable[Connection], keys: Sequence[str]) -> None:
    """Tell BCAST clients of changed keys, except for those that their users may not read.

    The keys are checked and encoded once for all clients with the same logins, because both may be many.
    """
    readable: dict[str | None, list[str]] = {}
    messages: dict[tuple[str | None, str | None, Protocol], str] = {}
    for connection in connections:
        note_login(connection)
        if (user := _user_of(connection)) not in readable:
            readable[user] = list(filter(connection.may_read, keys))
        if readable[user] and (route := _find_route(connection)) is not None:
            if (audience := (user, _user_of(route.target), route.protocol)) not in messages:
                messages[audience] = _encode(connection, route, readable[user])
            connection.clients.notify(route.target.id, messages[audience])


def _find_route(connection: Connection) -> _Route | None:
    """Return the route of a client's invalidations, if it has one. Tell the client if its REDIRECT is broken.

    An attached client always gets RESP3 pushes on its own connection, because the proxy resolves REDIRECT itself.
    """
    tracking, clients = connection.tracking, connection.clients
    target: Recipient = connection
    assert tracking is not None
    if tracking.redirect and not connection.is_attached:
        if not clients.may_redirect_to(tracking.redirect):
            tracking.is_redirect_broken = True
            if connection.protocol == 3:
                clients.notify(connection.id, invalidations.broken_redirect(tracking.redirect))
            return None
        target = clients.by_id[tracking.redirect].connection
    if target.protocol == 3 or target.is_attached:
        return _Route(target, 3)
    return _Route(target, 2) if tracking.redirect and target.subscription_count else None


def _encode(connection: Connection, route: _Route, keys: Sequence[str] | None) -> str:
    """Return the message for keys that a tracking client may read. It names none unless the target may read all."""
    if keys is not None and _user_of(route.target) != _user_of(connection):
        keys = keys if all(map(route.target.may_read, keys)) else None
    return invalidations.encode(keys, route.protocol)


def _user_of(connection: Recipient) -> str | None:
    return connection.user if connection.is_authenticated else None


def note_login(connection: Connection) -> None:
    """Make a BCAST client drop all keys if its permissions have changed: it may no longer be told of some."""
    tracking = connection.tracking
    assert tracking is not None
    if tracking.login != connection.login:
        tracking.login = connection.login
        invalidate(connection, None)
