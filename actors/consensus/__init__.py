"""The Raft consensus module: one actor (`actor`) that dispatches to components, each of which implements a section of
the Raft paper or of Ongaro's thesis.

Start with `election` (§5.2), `leading` and `following` (§5.3), `terms` (§5.1) and `requests` (§8). They share the
server state in `core`. `quorum`, `term_map`, `lease` and `log` are pure data structures. Extensions are in `installing`
(§7), `membership_change` (thesis §4) and `leadership_transfer` (thesis §3.10).
"""

from actors.consensus.actor import Consensus

__all__ = ["Consensus"]
