"""Deterministic simulation: the production actors on one thread, with interleavings, clocks and faults set by a seed.

`simulate` runs a configuration and returns a `RunResult`. Within the simulator, only this package and
`simulator.explore` depend on the replica's implementation.

In virtual time, a seeded random generator picks the actor that runs next. That produces more different orders of events
than real threads do.
"""

from simulator.virtual.runner import check_environment, simulate
from simulator.virtual.world.result import Checker, Finding, RunResult

__all__ = ["Checker", "Finding", "RunResult", "check_environment", "simulate"]
