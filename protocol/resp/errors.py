"""The errors whose texts both a node and a client need."""

from typing import Final

NOT_RETRIED: Final = "UNAVAILABLE leader lost after a long wait, possibly for this command; it was not executed"
"""The request may have made the leader hang, so a client counts this as a node that it has crashed.

Released clients and nodes tell it from other `UNAVAILABLE` errors by its text, which therefore must not change.
"""

UNBLOCKED: Final = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

NO_REDIRECT_TARGET: Final = "ERR The client ID you want redirect to does not exist"

UNCONFIRMED: Final = "UNAVAILABLE this node cannot confirm the current users; the command was not executed"

TOO_MANY_CLIENTS: Final = b"-ERR max number of clients reached\r\n"

ONLY_TLS: Final = "this node speaks TLS only"
"""The error for a plaintext connection. Nodes and commands of every release match it, so it must not change."""
