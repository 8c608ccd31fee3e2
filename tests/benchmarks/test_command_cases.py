"""The scaling and large-commands benchmarks cover the table of commands, with cases that succeed."""

from benchmarks.scaling import Dataset, measure, verdict
from benchmarks.support.small_requests import committed_s, rounds, uncommitted_s
from kvstore.commands.table import COMMANDS, find
from tests.campaigns.large_commands import names_in, plan
from tests.harness.command_cases import CASES, Case
from tests.harness.nodes import ROOT

ALL = [each for command in COMMANDS.values() for each in command.subcommands or (command,)]
ALL = [each for each in ALL if not each.name.endswith("|help")]  # their replies are constant
ALL.remove(find(("FUNCTION", "KILL")))  # its only reply is an error
ALL.remove(find(("SYNC",)))  # it starts a backup, which has its own benchmark
OWN_BENCHMARKS = {"session|run", "session|result", "ocall", "ocall_ro"}  # they need a session or a class
ALL = [each for each in ALL if each.name not in OWN_BENCHMARKS]
CHANGE_THE_CLUSTER = {f"raft|{name}" for name in ("invite", "promote", "remove", "transfer", "upgrade")}
END_THE_PROTOCOL = {"session|multiplex", "session|take"}


def test_every_command_that_touches_data_has_a_case_in_the_scaling_benchmark() -> None:
    assert names_in([case.line for case in CASES]) == {each.name for each in ALL if each.run is not None}


def test_large_command_benchmark_covers_every_command_that_leaves_the_cluster_unchanged() -> None:
    assert (
        names_in([step for group in plan() for step in group])
        == {each.name for each in ALL} - CHANGE_THE_CLUSTER - END_THE_PROTOCOL
    )


def test_no_case_of_the_scaling_benchmark_gets_an_error_reply() -> None:
    dataset = Dataset(size=10, keys=10)
    for case in CASES:
        assert dataset.seconds(case) >= 0


def test_no_round_of_small_requests_gets_an_error_reply(monkeypatch) -> None:
    monkeypatch.setattr("benchmarks.support.small_requests.REPEATS", 1)
    assert len([*committed_s(rounds(), 30), *uncommitted_s(rounds(), 30)]) == 2 * len(rounds()) > 60


def test_scaling_benchmark_keeps_swapdb_within_its_limit_at_the_default_size(capsys):
    measure([case for case in CASES if case.line.startswith("SWAPDB")], 3_000)
    assert capsys.readouterr().out.splitlines()[-1].startswith("SWAPDB 0 1")


def test_scaling_benchmark_flags_growth_beyond_the_documented_complexity_unless_it_is_exempted() -> None:
    assert verdict(Case("GET"), 2, 1) == verdict(Case("GET", size=1), 15, 1) == "ok"
    assert verdict(Case("GET"), 8, 1) == verdict(Case("GET", size=1), 1, 8) == "WORSE"
    assert verdict(Case("GET", excuse="why"), 8, 1) == "listed: why"
    assert verdict(Case("GET", excuse="why"), 80, 1) == "WORSE"


def test_docs_list_every_command_that_the_scaling_benchmark_exempts() -> None:
    text = (ROOT / "docs" / "commands.md").read_text(encoding="utf-8").partition("## Complexity")[2]
    assert not [case.line for case in CASES if case.excuse and f"`{case.line.split()[0]}`" not in text]
