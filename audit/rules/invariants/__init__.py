"""Checks of Raft's safety invariants against the records of a run, processed in causal order.

    invariants = Invariants(cluster)
    feed(merged(trails), invariants)
    invariants.violations, invariants.unchecked

The checks do not rely on the actors' internal state, only on what was written to storage, sent and applied. Modules
such as `votes`, `logs`, `commits`, `durability` and `monotonicity` hold the rules, and `Rules` combines them.
`Invariants` feeds `Rules` from trail records; a simulator can call `Rules` directly.
"""

from audit.rules.invariants.feed import Observer, feed, feed_all, gaps
from audit.rules.invariants.observer import Invariants
from audit.rules.invariants.violations import Rule, Violation

__all__ = ["Invariants", "Observer", "Rule", "Violation", "feed", "feed_all", "gaps"]
