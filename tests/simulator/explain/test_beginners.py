"""Each replica with one bug gets an explanation that names the replica, the message and the cause."""

import re
from dataclasses import dataclass
from pathlib import Path

import pytest

from simulator.report.explanation import Explanation
from simulator.report.report import Report
from simulator.scenarios.config import Config, Tests
from simulator.scenarios.events import (
    Delay,
    KillLeader,
    KillNonLeader,
    PartEasy,
    PartEnd,
    PartHard,
    PartLeader,
    PartStar,
)
from tests.simulator.explain.virtual_run import FEW_MESSAGES, play, short
from tests.simulator.replicas.beginners.answers_again import AnswersAgain
from tests.simulator.replicas.beginners.answers_too_early import AnswersTooEarly
from tests.simulator.replicas.beginners.campaigns_at_once import CampaignsAtOnce
from tests.simulator.replicas.beginners.compares_no_logs import ComparesNoLogs
from tests.simulator.replicas.beginners.copies_the_request import CopiesTheRequest
from tests.simulator.replicas.beginners.counts_old_votes import CountsOldVotes
from tests.simulator.replicas.beginners.counts_without_itself import CountsWithoutItself
from tests.simulator.replicas.beginners.dies_late import DiesLate
from tests.simulator.replicas.beginners.drops_requests import DropsRequests
from tests.simulator.replicas.beginners.floods import Floods
from tests.simulator.replicas.beginners.forgets_to_return import ForgetsToReturn
from tests.simulator.replicas.beginners.never_steps_down import NeverStepsDown
from tests.simulator.replicas.beginners.primary import Primary
from tests.simulator.replicas.beginners.raft import Raft
from tests.simulator.replicas.beginners.reads_its_own_copy import ReadsItsOwnCopy
from tests.simulator.replicas.beginners.replica import Replica
from tests.simulator.replicas.beginners.trusts_dead_leader import TrustsDeadLeader
from tests.simulator.replicas.beginners.votes_twice import VotesTwice
from tests.simulator.replicas.beginners.writes_its_own_json import WritesItsOwnJson
from tests.simulator.stage import broken

SEEDS = 20
"""Number of runs to try, because a fault may come at a harmless moment."""
ALL_ANSWERED = Tests(
    maximum_get_fail_fraction=0.0,
    maximum_put_fail_fraction=0.0,
    maximum_get_generation_fail_fraction=1.0,
    maximum_appends_batched_fraction=FEW_MESSAGES,
)


@dataclass(frozen=True, kw_only=True)
class Mistake:
    """The check that fails and its expected explanation; `{0}` stands for the first leader."""

    kind: type[Replica]
    config: Config
    check: str
    event: str
    guess: str


MISTAKES = (
    Mistake(
        kind=CountsOldVotes,
        config=short(PartEasy(time=1), PartEnd(time=3.5), requests=200),
        check="no incorrect response",
        event=r"(\w{4}) votes for (?!{0})(\w{4}) in term 2",
        guess=r"(\w{4}) led in term \d+ with no vote but its own and that of \w{4}, .* without checking their term",
    ),
    Mistake(
        kind=CountsWithoutItself,
        config=short(PartEasy(time=1), PartEnd(time=3.5), requests=200),
        check="no incorrect response",
        event=r"(?!{0})(\w{4}) leads in term \d+",
        guess=r"3 of 5.* quorum size is wrong: a majority is more than half of all replicas",
    ),
    Mistake(
        kind=VotesTwice,
        config=short(
            PartStar(time=0, replica="0001"),
            Delay(time=0, min_ms=300, max_ms=600, only="vote"),
            replicas=3,
            start_wait=1.0,
            lifetime=5.0,
        ),
        check="no incorrect response",
        event=r"0001 votes for 000[02] in term \d+",
        guess=r"both led in term \d+, which violates election safety: 0001 voted for both",
    ),
    Mistake(
        kind=NeverStepsDown,
        config=short(PartLeader(time=1), PartEnd(time=2.5), requests=200, tests=ALL_ANSWERED),
        check="puts answered",
        event=r"{0} gets '\w+' from \w{4}, in term [2-9]",
        guess=r"{0} still acts as leader although \w{4} has been elected.* newer term",
    ),
    Mistake(
        kind=AnswersTooEarly,
        config=short(KillLeader(time=2), requests=300),
        check="no incorrect response",
        event=r"by then {0} had received '\w{{8}}…', 1 of 5",
        guess=r"{0} answered `ok` before a majority",
    ),
    Mistake(
        kind=ComparesNoLogs,
        config=short(PartEasy(time=1), PartEnd(time=3), requests=200),
        check="no incorrect response",
        event=r"{0} answers client \w{4}: ok, '\w{{8}}…' is written to key",
        guess=r"(\w{4}) may have rejected '\w{{8}}…', and been elected without it.* as up to date as its own",
    ),
    Mistake(
        kind=TrustsDeadLeader,
        config=short(KillLeader(time=4), requests=20, tests=ALL_ANSWERED),
        check="puts answered",
        event=r"client \w{4} asks (?!{0})\w{4} to write '\w{{8}}…' \(MID .*\): redirect to {0}",
        guess=r"replicas redirect clients to {0}, which is not running",
    ),
    Mistake(
        kind=ReadsItsOwnCopy,
        config=short(PartLeader(time=1), PartEnd(time=3), shared_keys=4, requests=200),
        check="history linearizable",
        event=r"{0} answers (nothing|'\w{{8}}…'), as the leader",
        guess=r"{0} still acts as leader, although \w{4} has replaced it",
    ),
    Mistake(
        kind=AnswersAgain,
        config=short(),
        check="no duplicate answers",
        event=r"0000 answers MID \S+: ok, again",
        guess=r"0000 replies on every acknowledgement once it has a majority.*copied from 000[1-4]",
    ),
    Mistake(
        kind=ForgetsToReturn,
        config=short(),
        check="no incorrect response",
        event=r"000[1-4] answers MID \S+: redirect to 0000",
        guess=r"after its redirect, 000[1-4] continues and replies again: perhaps a `return`",
    ),
    Mistake(
        kind=CampaignsAtOnce,
        config=short(),
        check="every replica said hello",
        event=r"(\w{4}) sends request_vote to \w{4}, which has not said hello",
        guess=r"\w{4} sends request_vote 0\.0\d s after its own hello, and does not wait",
    ),
    Mistake(
        kind=DropsRequests,
        config=short(start_wait=2.0, tests=ALL_ANSWERED),
        check="puts answered",
        event=r"(\w{4}) names {0} as leader now, and still does not answer",
        guess=r"\w{4} drops requests that arrive while it knows no leader",
    ),
    Mistake(
        kind=Floods,
        config=short(max_packets=3_000),
        check="not too much traffic",
        event=r"{0} sends append [\d,]+ times .*right after it gets 'appended' from others",
        guess=r"each appended is answered with append, and that with appended again",
    ),
    Mistake(
        kind=DiesLate,
        config=short(),
        check="no replica died by itself",
        event=r"\| KeyError: 'compact'",
        guess=r"'compact', which is the type of a message that it received",
    ),
    Mistake(
        kind=CopiesTheRequest,
        config=short(),
        check="no incorrect response",
        event=r"0000's datagram says that it comes from '00\w\w'",
        guess=r"`src` is always the replica's own ID",
    ),
    Mistake(
        kind=WritesItsOwnJson,
        config=short(),
        check="no incorrect response",
        event=r"0000's datagram is not JSON",
        guess=r"a message must be written by a JSON encoder",
    ),
)


def first_failure(mistake: Mistake, trails: Path) -> Report:
    """Return the first run that reveals the mistake."""
    for seed in range(SEEDS):
        (trails / str(seed)).mkdir()
        report = play(mistake.kind, trails / str(seed), mistake.config, seed)
        if mistake.check in broken(report):
            return report
    raise AssertionError(f"{mistake.kind.__name__} broke nothing in {SEEDS} runs")


def explanation_of(report: Report, check: str) -> Explanation:
    return next(each for each in report.explanations if each.check == check)


@pytest.mark.sweep
@pytest.mark.parametrize("mistake", MISTAKES, ids=lambda mistake: mistake.kind.__name__)
def test_simulator_explains_a_beginners_raft_mistake_by_replica_message_and_cause(
    mistake: Mistake, tmp_path: Path
) -> None:
    report = first_failure(mistake, tmp_path)
    explanation = explanation_of(report, mistake.check)
    leader = report.leaders[0].leader if report.leaders else ""

    def said(pattern: str) -> str:
        return pattern.replace("{{", "{").replace("}}", "}").replace("{0}", leader)

    assert re.search(said(mistake.event), "\n".join(explanation.events)), explanation.events
    assert re.search(said(mistake.guess), explanation.guess), explanation.guess
    assert 2 <= len(explanation.events) <= 12


@pytest.mark.parametrize("kind", [Primary, Raft])
def test_simulator_passes_correct_replicas_and_prints_no_failure_explanation(
    kind: type[Replica], tmp_path: Path
) -> None:
    report = play(kind, tmp_path, short(KillNonLeader(time=2), requests=200))
    assert report.passed, broken(report)
    assert report.explanations == ()


@pytest.mark.sweep
@pytest.mark.parametrize(
    "config",
    [
        short(KillLeader(time=2), requests=300),
        short(PartEasy(time=1), PartEnd(time=3), requests=200),
        short(PartHard(time=1), PartEnd(time=3), PartLeader(time=4), PartEnd(time=5), shared_keys=4, requests=200),
    ],
)
def test_correct_raft_passes_the_scenarios_that_expose_the_buggy_ones(config: Config, tmp_path: Path) -> None:
    """Otherwise the explanation would not be about their mistake."""
    for seed in range(3):
        (tmp_path / str(seed)).mkdir()
        report = play(Raft, tmp_path / str(seed), config, seed)
        assert report.passed, broken(report)
