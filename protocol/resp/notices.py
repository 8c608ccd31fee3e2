"""Notices: simple strings that a node sends between replies to a connection that has sent `SESSION ATTACH`."""

from collections.abc import Iterable
from typing import Final

PREFIX: Final = "+NOTICE "

ALIVE: Final = f"{PREFIX}ALIVE\r\n"
"""The node is running, and the connection's request is still in progress."""
ALIVE_INTERVAL_S: Final = 0.5

STALLED: Final = f"{PREFIX}STALLED\r\n"
"""The node is running, but does not reach a leader or is far behind it. The client should move if another can serve."""
STALLED_INTERVAL_S: Final = 0.2

MOVE: Final = f"{PREFIX}MOVE\r\n"
"""The node is stopping or has lost its majority, and closes the connection."""

KILLED: Final = f"{PREFIX}KILLED\r\n"
"""The connection is closed by `CLIENT KILL` or a change of its user, and must not be resumed."""

REPLAY: Final = f"{PREFIX}REPLAY\r\n"
"""The pub/sub messages after the position in `SESSION MESSAGES` follow. They include those sent before this notice."""

POSITION: Final = f"{PREFIX}POSITION "
"""The start of a notice to a blocked subscriber, with a log position: exactly the messages up to it precede this."""

UNBLOCKED: Final = f"{PREFIX}UNBLOCKED TIMEOUT\r\n"
UNBLOCKED_WITH_ERROR: Final = f"{PREFIX}UNBLOCKED ERROR\r\n"
"""`CLIENT UNBLOCK` has ended the blocking command, so the client must not continue its wait. The reply follows."""

ELECTION_TIMEOUT: Final = f"{PREFIX}ELECTION-TIMEOUT "
"""The start of the notice with the node's election timeout in milliseconds. It follows the reply to `SESSION ATTACH`
if that timeout is below `USUAL_ELECTION_TIMEOUT_MS`."""
USUAL_ELECTION_TIMEOUT_MS: Final = 500

NODES: Final = f"{PREFIX}NODES "


def nodes(addresses: Iterable[str]) -> str:
    """Return the notice that the members now have these addresses."""
    return f"{NODES}{' '.join(addresses)}\r\n"
