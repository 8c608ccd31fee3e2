"""The names in the session protocol that nodes and clients must agree on."""

from typing import Final

EXPIRIES: Final = ":expiries"
"""The suffix that makes a session's ID into that of its *companion*.

The companion's `SESSION RESULT` has the expiry times of the keys from which the request with that number has popped. It
is stored like any session, so it needs no data version, and a node of any release can return it.
"""
