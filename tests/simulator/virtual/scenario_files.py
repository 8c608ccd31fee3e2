"""The files in `scenarios/`. Unlike a seed of the fuzzer, a file keeps its events when the generator changes."""

from pathlib import Path

from simulator.scenarios.loading import load
from simulator.virtual import simulate

FOLDER = Path(__file__).with_name("scenarios")


def play_file(name: str, **options):
    """Run the scenario `name` in virtual time, with the seed in its file."""
    config = load(FOLDER / f"{name}.json").config
    return simulate(config, config.seed, **options)
