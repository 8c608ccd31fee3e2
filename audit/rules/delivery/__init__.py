"""Cross-check of the replicas' trails against the network's trail: both must record the same datagrams.

`fingerprints` hashes the datagrams of both sides, `check` counts and compares them, and `discrepancies` locates and
explains those that only one side recorded.
"""

from audit.rules.delivery.check import DeliveryCheck

__all__ = ["DeliveryCheck"]
