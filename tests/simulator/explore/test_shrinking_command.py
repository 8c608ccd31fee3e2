"""`typed-raft shrink`: what it writes, what it says, and what it refuses."""

import json
from pathlib import Path

import pytest

from simulator.explore.generation.generator import generate_scenario
from simulator.explore.shrinking.command import main
from simulator.explore.shrinking.text import describe_event
from simulator.scenarios.events import CutLink, Delay, KillLeader
from simulator.scenarios.loading import load
from simulator.scenarios.scenario import Scenario
from tests.simulator.explore.shrinking_stage import SAFE, FakeRun, has, large_config

pytestmark = pytest.mark.sweep

HOLDS = FakeRun(lambda *_: None)


def kill_fails() -> FakeRun:
    return FakeRun(lambda config, _: 1.5 if has(config, KillLeader) else None)


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A directory to work in, with a scenario that fails."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine.json").write_bytes(Scenario(description="", config=large_config()).as_file())
    return tmp_path


def test_shrunk_scenario_is_written_with_its_seed_and_fails_again(directory: Path) -> None:
    assert main(["mine.json", "--seed", "5"], play := kill_fails()) == 0
    config = load(directory / "shrunk-mine-5.json").config
    assert [type(event) for event in config.all_events] == [KillLeader]
    assert config.seed is not None
    assert play(config, config.seed).findings


def test_shrunk_scenario_file_omits_default_values(directory: Path) -> None:
    main(["mine.json", "--seed", "5"], kill_fails())
    given = json.loads((directory / "shrunk-mine-5.json").read_bytes())
    assert given.keys() >= {"lifetime", "replicas", "requests", "seed", "extra_events"}
    assert given.keys().isdisjoint({"mix", "drops", "value_size", "shared_keys", "burst", "environment", "late_start"})


def test_scenario_shrink_command_reruns_the_result_to_record_its_audit_trail(directory: Path) -> None:
    main(["mine.json", "--seed", "5", "--tries", "20"], play := kill_fails())
    assert [str(path) for path in play.trails] == ["runs/shrunk-mine-5"]


def test_scenario_shrink_command_does_not_overwrite_an_earlier_audit_trail(directory: Path) -> None:
    (directory / "runs" / "shrunk-mine-5").mkdir(parents=True)
    main(["mine.json", "--seed", "5", "--tries", "20"], play := kill_fails())
    assert [str(path) for path in play.trails] == ["runs/shrunk-mine-5-2"]


def test_scenario_shrink_command_writes_to_the_given_out_and_trails_paths(directory: Path) -> None:
    main(["mine.json", "--seed", "5", "--out", "small.json", "--trails", "here", "--tries", "20"], play := kill_fails())
    assert load(directory / "small.json").config.replicas == 3
    assert [str(path) for path in play.trails] == ["here"]


def test_scenario_shrink_command_takes_a_number_as_the_seed_of_a_random_scenario(directory: Path) -> None:
    play = FakeRun(lambda *_: 0.5)
    assert main(["31"], play) == 0
    assert play.configs[0] == generate_scenario(31)
    assert (directory / "shrunk-31.json").exists()


def test_shrink_command_with_the_state_loss_option_uses_that_variant_of_the_seeds_scenario(directory: Path) -> None:
    main(["31", "--amnesia", "--tries", "1"], play := FakeRun(lambda *_: 0.5))
    assert play.configs[0] == generate_scenario(31, amnesia=True)


def test_shrunk_scenario_can_be_shrunk_again_with_its_own_seed(directory: Path) -> None:
    main(["mine.json", "--seed", "5", "--tries", "20"], kill_fails())
    assert main(["shrunk-mine-5.json"], kill_fails()) == 0


def test_scenario_shrink_command_prints_the_reduction_the_violation_and_next_commands(
    directory: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    main(["mine.json", "--seed", "5"], kill_fails())
    said = capsys.readouterr().out
    for part in (
        "times fewer steps",
        "replicas              7      3",
        f"{SAFE} [at-most-one-leader-in-a-term]: 0001 and 0002",
        "0.000 s  kill_leader",
        "typed-raft simulate --virtual shrunk-mine-5.json",
        "typed-raft audit summary runs/shrunk-mine-5",
        "typed-raft audit page runs/shrunk-mine-5 -o shrunk-mine-5.html",
    ):
        assert part in said


def test_shrink_of_a_passing_scenario_exits_1_and_writes_nothing(directory, capsys) -> None:
    assert main(["mine.json", "--seed", "5"], HOLDS) == 1
    assert "Nothing failed: the scenario passes with seed 5" in capsys.readouterr().out
    assert sorted(path.name for path in directory.iterdir()) == ["mine.json"]


@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["nothing.json"], "nothing.json: not a seed, an existing file or a built-in scenario"),
        (["mine.json"], "mine.json: the scenario has no seed; specify the failing one with --seed N."),
        (["7", "--seed", "8"], "7: this is already a seed; --seed applies only to a file or scenario name."),
        (["9" * 30], "a seed is a whole number from 0 to 9223372036854775807."),
        (["mine.json", "--amnesia"], "mine.json: --amnesia requires a seed"),
        (["7", "--out", "no/where.json"], "no/where.json: cannot write the scenario; name a file"),
        (["7", "--trails", "full"], "full: the trail cannot be written there; name a directory that is empty or new."),
        (["7", "--trails", "no/where"], "no/where: the trail cannot be written there; name a directory in one"),
    ],
)
def test_scenario_shrink_command_rejects_bad_input_with_exit_code_2(
    directory: Path, capsys: pytest.CaptureFixture[str], arguments: list[str], sentence: str
) -> None:
    (directory / "full").mkdir()
    (directory / "full" / "file").touch()
    assert main(arguments, HOLDS) == 2
    assert sentence in capsys.readouterr().err


@pytest.mark.parametrize("arguments", [[], ["7", "--tries", "0"], ["7", "--for", "soon"]])
def test_scenario_shrink_command_rejects_bad_options_with_exit_code_2(directory: Path, arguments: list[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(arguments, HOLDS)


def test_shrink_command_describes_scenario_events_with_their_parameters() -> None:
    assert describe_event(KillLeader(time=1.25)) == "   1.250 s  kill_leader"
    assert (
        describe_event(Delay(time=0, max_ms=50.0))
        == "   0.000 s  delay: rate 1, min_ms 1, max_ms 50, tail no, only any"
    )
    assert describe_event(CutLink(time=2)) == "   2.000 s  cut_link: a leader, b follower, both yes"
