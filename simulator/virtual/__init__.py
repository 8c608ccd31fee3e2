"""Deterministic simulation: the production actors on one thread, with interleavings, clocks and faults set by a seed.

`simulate` runs a configuration and returns a `RunResult`. Within the simulator, only this package and
`simulator.explore` depend on the replica's implementation.
"""

from simulator.virtual.runner import check_environment, simulate
from simulator.virtual.world.result import Checker, Finding, RunResult

__all__ = ["Checker", "Finding", "RunResult", "check_environment", "simulate"]
