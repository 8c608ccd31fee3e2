"""`explore --situation` runs the seeds of one situation, and a new situation changes no seed that is remembered."""

import json
from itertools import islice

import msgspec
import pytest

from simulator.cli.program import main
from simulator.explore.campaign.arguments import parse_arguments
from simulator.explore.generation.added import ADDED, FIRST_SEED, added_situation
from simulator.explore.generation.generator import SITUATIONS, generate_scenario, situation
from simulator.explore.generation.selection import SUMMARIES, seeds_of
from simulator.explore.generation.situations.control import CONTROL
from simulator.scenarios.loading import parse


def test_help_lists_every_situation(capsys) -> None:
    assert set(SUMMARIES) == {*SITUATIONS, "control", "ordinary", "redis", "members"}
    with pytest.raises(SystemExit):
        parse_arguments(["--help"])
    listed = {line.split()[0] for line in capsys.readouterr().out.splitlines() if line.strip()}
    assert listed >= set(SUMMARIES)


def test_every_situation_has_seeds() -> None:
    found = {situation(seed) or "ordinary" for seed in range(FIRST_SEED, FIRST_SEED + 5000)}
    assert found == set(SUMMARIES) - {"control"}


def test_control_selects_every_situation_with_control_actors() -> None:
    seeds = list(islice(seeds_of("control", FIRST_SEED), 40))
    assert all(generate_scenario(seed).redis.control for seed in seeds)
    assert set(map(situation, seeds)) >= set(CONTROL)


def test_plan_counts_only_the_seeds_of_its_situation() -> None:
    plan = parse_arguments(["--situation", "health", "--seed", "100", "--seeds", "7", "--jobs", "1"]).plan
    seeds = [seed for batch in plan.batches() for seed in batch.seeds]
    assert len(seeds) == 7
    assert seeds == [seed for seed in range(100, seeds[-1] + 1) if situation(seed) == "health"]


@pytest.mark.processes
def test_report_names_the_situation(tmp_path, capsys) -> None:
    options = ["--situation", "blocking", "--seed", "1", "--seeds", "1", "--jobs", "1"]
    assert main(["explore", "--plain", *options, "--json", str(tmp_path / "report.json")]) == 0
    assert "random, seeds of blocking from 1 (all seeds played)" in capsys.readouterr().out
    assert json.loads((tmp_path / "report.json").read_text())["situation"] == "blocking"


def test_added_situations_leave_the_low_seeds_alone() -> None:
    assert not any(map(added_situation, range(FIRST_SEED)))


def test_scenarios_of_added_situations_are_valid_files() -> None:
    for name in ADDED:
        for seed in islice(seeds_of(name, FIRST_SEED), 10):
            config = generate_scenario(seed)
            assert parse(msgspec.json.encode(config), name).config == config
