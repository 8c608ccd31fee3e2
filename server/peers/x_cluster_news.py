"""What is told of a link to another node: changes of state, and not every attempt."""

import time
from collections.abc import Callable
from typing import Final

from structlog.typing import FilteringBoundLogger

from messages.ids import NodeId
from util.log_message import LogMessage

PATIENCE_S: Final = 2.0
"""People hear of an absence that lasts longer: a node that is started again is soon back."""

REASONS_MAX: Final = 8


class News:
    """Tells the trail at once, and people of what lasts; each reason once, until the link was up for a while."""

    def __init__(self, node: NodeId, audit: FilteringBoundLogger, say: Callable[[str], None]) -> None:
        self._node: Final = node
        self._audit: Final = audit
        self._say: Final = say
        self._reasons: Final[set[str]] = set()
        self._said: Final[set[str]] = set()
        self._is_down = True
        self._is_missed = True
        """Whether people are waiting to hear that it is back."""
        self._since = time.monotonic()

    def up(self) -> None:
        """The node is linked."""
        if self._is_down:
            self._is_down = False
            self._audit.info("link.up")
        if self._is_missed:
            self._is_missed = False
            self._say(LogMessage("info", "peer.connected", f"Connected to node {self._node}.", peer=self._node))

    def lost(self, reason: str, lasted_s: float) -> None:
        """It was linked for so long, and is no more."""
        self._since = time.monotonic()
        if lasted_s > PATIENCE_S:
            self._reasons.clear()
            self._said.clear()
        self.down(reason)

    def down(self, reason: str) -> None:
        """It could not be linked, once more."""
        if reason not in self._reasons and len(self._reasons) < REASONS_MAX:
            self._reasons.add(reason)
            self._is_down = True
            self._audit.warning("link.down", reason=reason)
        if time.monotonic() - self._since < PATIENCE_S:
            return
        if reason not in self._said and len(self._said) < REASONS_MAX:
            self._said.add(reason)
            self._is_missed = True
            text = f"Cannot reach node {self._node}: {reason}."
            self._say(LogMessage("warning", "peer.unreachable", text, peer=self._node, reason=reason))
