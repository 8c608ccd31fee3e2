"""The delivery of invalidation messages: to the right connection, in its protocol, and within the ACL rules."""

from collections.abc import Sequence

from kvstore.resp import invalidations
from kvstore.session.clients import Recipient
from kvstore.session.connection import Connection


def invalidate(connection: Connection, keys: Sequence[str] | None) -> None:
    """Tell a tracking client to drop keys from its cache, or all keys for None.

    A message never names a key that its recipient may not read: the client drops all keys instead. An attached client
    always gets a RESP3 push on its own connection, because the proxy resolves REDIRECT itself.
    """
    tracking, clients = connection.tracking, connection.clients
    target: Recipient = connection
    assert tracking is not None
    if tracking.redirect and not connection.is_attached:
        if not clients.may_redirect_to(tracking.redirect):
            tracking.is_redirect_broken = True
            if connection.protocol == 3:
                clients.notify(connection.id, invalidations.broken_redirect(tracking.redirect))
            return
        target = clients.sessions[tracking.redirect].connection
    if keys is not None and not all(connection.may_read(key) and target.may_read(key) for key in keys):
        keys = None
    if target.protocol == 3 or target.is_attached:
        clients.notify(target.id, invalidations.encode(keys, 3))
    elif tracking.redirect and target.subscription_count:
        clients.notify(target.id, invalidations.encode(keys, 2))


def broadcast(connection: Connection, keys: Sequence[str]) -> None:
    """Tell a BCAST client of changed keys, except for those that its user may not read."""
    note_login(connection)
    if readable := [key for key in keys if connection.may_read(key)]:
        invalidate(connection, readable)


def note_login(connection: Connection) -> None:
    """Make a BCAST client drop all keys if its permissions have changed: it may no longer be told of some."""
    tracking = connection.tracking
    assert tracking is not None
    if tracking.login != connection.login:
        tracking.login = connection.login
        invalidate(connection, None)
