"""The Raft consensus module: one actor (`actor`) that dispatches to components. `docs/raft.md` is the guide.

Figure 2 of the paper is in `core`, `terms`, `timeouts`, `election`, `following`, `leading` and `followers`.
"""

from actors.consensus.actor import Consensus

__all__ = ["Consensus"]
