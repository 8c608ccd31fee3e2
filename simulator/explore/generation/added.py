"""The table for new situations. An entry takes its share of the seeds, and leaves all other seeds as they are.

To add one, write a function that builds the whole scenario from a random generator, and list it in `ADDED`. It gets
none of the random settings that `generate_scenario` adds to other scenarios.
"""

from collections.abc import Mapping
from random import Random
from typing import Final, NamedTuple, Protocol

from simulator.explore.generation.situations.bursts import bursts
from simulator.explore.generation.situations.closed_connections import lost_reports
from simulator.explore.generation.situations.hard_names import hard_names
from simulator.explore.generation.situations.inline_collections import inline_collections
from simulator.explore.generation.situations.libraries import libraries
from simulator.explore.generation.situations.lone_verdicts import lone_verdicts
from simulator.explore.generation.situations.lost_majorities import needed_outvoted, resumed_leaders
from simulator.explore.generation.situations.object_timers import object_timers
from simulator.explore.generation.situations.older_copies import older_copies
from simulator.explore.generation.situations.presence import presence
from simulator.explore.generation.situations.removals import removals
from simulator.explore.generation.situations.small_disks import small_disks
from simulator.explore.generation.situations.steady_clusters import nested_frames, watched_members, without_sessions
from simulator.explore.generation.situations.timed_out_clients import timed_out_clients
from simulator.scenarios.config import Config, Tests

FIRST_SEED: Final = 100_000
"""The lowest seed that these situations use. Tests and mutants remember lower ones for the scenarios they generate."""


class SituationGenerator(Protocol):
    """Generator of a special scenario that provokes one rare situation, such as repeated split votes."""

    def __call__(self, rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
        """Generate the scenario. The keyword arguments are the settings that all scenarios share."""


class Added(NamedTuple):
    """A situation's share of the seeds, its generator, and its line in the help of `explore`."""

    share: float
    generate: SituationGenerator
    summary: str


ADDED: Final[Mapping[str, Added]] = {
    "removals": Added(0.01, removals, "removal of a node with correct data, while another node's data differs"),
    "small_disks": Added(0.01, small_disks, "stalled snapshot transfers on small disks"),
    "object_timers": Added(0.01, object_timers, "timers of replicated objects, and calls between them"),
    "timed_out_clients": Added(0.01, timed_out_clients, "long scripts, and clients that time out during them"),
    "inline_collections": Added(
        0.01, inline_collections, "small sets, sorted sets and lists that change their encoding"
    ),
    "hard_names": Added(0.01, hard_names, "names with any bytes, and commands that a node answers itself"),
    "bursts": Added(0.01, bursts, "requests of one batch that read the time and draw random numbers"),
    "lost_reports": Added(0.005, lost_reports, "fast failover while the followers' messages are lost"),
    "presence": Added(0.01, presence, "ephemeral keys and counts of subscribers, through outages"),
    "resumed_leaders": Added(0.002, resumed_leaders, "a paused leader that resumes without a majority"),
    "needed_outvoted": Added(0.002, needed_outvoted, "a node with wrong data that is needed for a majority"),
    "older_copies": Added(0.01, older_copies, "a start from older copies of all disks but one"),
    "lone_verdicts": Added(0.002, lone_verdicts, "a lagging node that alone knows that the leader's data is wrong"),
    "watched_members": Added(0.002, watched_members, "WATCH on hashes whose fields are stored separately"),
    "without_sessions": Added(
        0.002, without_sessions, "clients that reconnect to servers without sessions, such as proxies"
    ),
    "nested_frames": Added(0.001, nested_frames, "frames whose JSON overflows the decoder's stack"),
    "libraries": Added(0.005, libraries, "functions that keep variables, through aborts, reloads and failovers"),
}
"""The situations by name. Append new ones: a seed that two of them select goes to the first."""


def added_situation(seed: int) -> str | None:
    """Return the name in `ADDED` that a seed selects, or None."""
    if seed < FIRST_SEED:
        return None
    return next((name for name, each in ADDED.items() if Random(f"{seed}/is {name}").random() < each.share), None)
