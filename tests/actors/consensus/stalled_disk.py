"""Steps that stall the disk of a `Replica` while its followers keep replying."""

from tests.actors.consensus.builders import B, C, accepted
from tests.actors.consensus.driver import Replica


def stalled(replica: Replica) -> Replica:
    """From now on nothing becomes durable at A."""
    replica.auto_sync = False
    return replica


def beats(replica: Replica, times: int, every_ms: float = 300) -> None:
    """Let the followers keep replying."""
    for _ in range(times):
        replica.passes(every_ms)
        at = replica.now
        replica.hears(*(accepted(peer, term=1, match=1, at=at) for peer in (B, C)))
