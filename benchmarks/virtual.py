"""Speed of the virtual-time simulator on one core, relative to real time.

The typical load of the simulator (five replicas, 500 requests in 30 s) is run with mostly writes and with mostly reads,
interleaved, with all checks at every step. Times are CPU times, so other load on the machine has little effect.
"""

from __future__ import annotations

import time
from statistics import median
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from simulator.scenarios.built_in import SCENARIOS
from simulator.virtual import simulate

ROUNDS: Final = 9
NAMES: Final = ("steady-writes", "steady-reads")


def speed(name: str, seed: int) -> float:
    """Run a scenario once, and return the seconds of virtual time per second of CPU time."""
    began = time.process_time()
    played = simulate(SCENARIOS[name].config, seed, scenario=name)
    took_s = time.process_time() - began
    if played.findings:
        raise AssertionError(played.findings[0])
    return played.virtual_s / took_s


def main() -> None:
    """Run each scenario repeatedly after one warm-up run, and print the median speeds."""
    parser = benchmark_parser("virtual", __doc__)
    parser.add_argument(
        "rounds", type=int, nargs="?", default=ROUNDS, metavar="ROUNDS", help=f"runs per scenario (default: {ROUNDS})"
    )
    rounds = parser.parse_args().rounds
    speeds = {name: [speed(name, 0)] for name in NAMES}
    for seed in range(1, rounds + 1):
        for name in NAMES:
            speeds[name].append(speed(name, seed))
    for name, measured in speeds.items():
        warm = measured[1:]
        line = (
            f"{median(warm):.0f} times faster than real time (median of {rounds}; {min(warm):.0f} to {max(warm):.0f})"
        )
        print(f"{name:<14} {line}")


if __name__ == "__main__":
    main()
