"""Whether replicas and their network tell the same of each datagram: two trails of one run, written by two programs.

`tally` counts what both say; `judging` explains what one of them does not say, or finds that nothing explains it.
"""

from audit.rules.delivery.check import DeliveryCheck

__all__ = ["DeliveryCheck"]
