"""The lines of the operator's log on changes of the leader."""

from collections.abc import Callable
from typing import Final

from messages.ids import NodeId
from messages.leadership import Leadership
from util.log_message import LogMessage


class LeaderLog:
    """Logs each new leader that the node `me` learns of, and the loss of a known one."""

    def __init__(self, me: NodeId, log: Callable[[str], None]) -> None:
        self._me: Final = me
        self._log: Final = log
        self.last_elected: tuple[int, str] | None = None
        self.leader: NodeId | None = None
        """The leader according to Consensus. The gateway learns it through the store, which may be busy."""

    def record(self, message: Leadership) -> None:
        """Log a notice of Consensus."""
        term, leader = message.term, message.leader
        if leader is not None:
            text = f"Node {leader}{' (this node)' if leader == self._me else ''} became leader in term {term}."
            if (term, leader) != self.last_elected:
                self._log(LogMessage("info", "leader.elected", text, leader=leader, term=term))
            elif self.leader is None:
                text = f"Node {leader} is still leader in term {term}."
                self._log(LogMessage("info", "leader.found", text, leader=leader, term=term))
            self.last_elected = term, leader
        elif self.leader is not None:
            self._log(LogMessage("warning", "leader.lost", f"No known leader in term {term}.", term=term))
        self.leader = leader
