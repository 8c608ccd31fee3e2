"""The errors whose texts both a node and a resumable client need."""

from typing import Final

NOT_RETRIED: Final = "UNAVAILABLE leader lost after a long wait, possibly for this command; it was not executed"
"""The request may have made the leader hang, so a client counts this as a node that it has crashed.

Released clients and nodes tell it from other `UNAVAILABLE` errors by its text, which therefore must not change.
"""

UNBLOCKED: Final = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

NO_REDIRECT_TARGET: Final = "ERR The client ID you want redirect to does not exist"
