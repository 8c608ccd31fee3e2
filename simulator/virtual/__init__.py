"""Runs in virtual time: the production actors on one thread, every interleaving, clock and fault decided by a seed.

`simulate` plays a configuration; what comes of it is `RunResult`. Of all that the simulator consists of, only this package and
`simulator.explore` know the replica that they run.
"""

from simulator.virtual.runner import check_environment, simulate
from simulator.virtual.world.result import Checker, Finding, RunResult

__all__ = ["Checker", "Finding", "RunResult", "check_environment", "simulate"]
