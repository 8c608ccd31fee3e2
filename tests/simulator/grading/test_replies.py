"""The grader's verdicts on what clients see, in simulated time: random histories, errors, refusals and silence."""

import json
from itertools import permutations
from random import Random

import pytest

from simulator.grading.attempts import Attempts
from simulator.grading.history import NumericHistory
from simulator.grading.outcomes import FailureError
from simulator.grading.rules import RULES
from simulator.grading.run import DirectedRun
from simulator.network.wire import Answer
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.maelstrom import MaelstromNode, as_maelstrom
from tests.simulator.grading.rewritten_output import rewriting, with_body
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.thesis import Thesis
from tests.simulator.grading.virtual import VirtualCluster, names_rule, play, report
from tests.sizes import sized

SEEDS = range(sized(10))


class Unreplicated(Figure2):
    def tick(self):
        self.restart_timer()

    def on_put(self, request):
        self.pending[request["MID"]] = request
        self.execute(request)


class RefusesPending(Figure2):
    """With the switch `refuse`, a deposed leader answers its pending requests with the error 11."""

    def check_term(self, message):
        while message["term"] > self.term and self.pending:
            self.reply(self.pending.popitem()[1], "redirect")
        super().check_term(message)


class RefusesOverwritten(Figure2):
    """With the switch `refuse`, answers a pending request with the error 11 when its entry has left the log."""

    def is_final(self):
        return True

    def on_append(self, message):
        super().on_append(message)
        for mid in sorted(self.pending.keys() - {each.get("MID") for each in self.log}) if self.is_final() else ():
            self.reply(self.pending.pop(mid), "redirect")


class RefusesAfterLaterCommit(RefusesOverwritten):
    """Correct: once an entry of a later term is committed, no overwritten entry can return."""

    def is_final(self):
        return self.log[self.commit]["term"] == self.term


class RefusesCasLocally(Figure2):
    def on_put(self, request):
        if self.role == "leader" and "expected" in request and self.data.get(request["key"]) != request["expected"]:
            self.reply(request, "fail", value=self.data.get(request["key"], ""))
        else:
            super().on_put(request)


class RefusesCasLocallyWhenIdle(Figure2):
    def on_put(self, request):
        is_idle = self.role == "leader" and self.commit == self.last
        if is_idle and "expected" in request and self.data.get(request["key"]) != request["expected"]:
            self.reply(request, "fail", value=self.data.get(request["key"], ""))
        else:
            super().on_put(request)


class DeniesKeysLocally(Figure2):
    def on_get(self, request):
        if self.role == "leader" and all(each.get("key") != request["key"] for each in self.log):
            self.reply(request, "ok", value="")
        else:
            super().on_get(request)


class FollowersReadLocally(Figure2):
    def on_get(self, request):
        if self.role == "leader":
            super().on_get(request)
        else:
            self.reply(request, "ok", value="")


class RefusesAfterTimeout(Figure2):
    """With the switch `refuse`, answers a request that has been pending for 5 s with the error 11."""

    def on_put(self, request):
        super().on_put({**request, "at": self.now})

    def tick(self):
        for mid in [mid for mid, each in self.pending.items() if self.now > each["at"] + 5]:
            self.reply(self.pending.pop(mid), "redirect")
        super().tick()


class ReadsLocally(Figure2):
    def on_get(self, request):
        if self.role == "leader":
            self.reply(request, "ok", value=self.data.get(request["key"], ""))
        else:
            super().on_get(request)


class RepliesByIndex(Figure2):
    """Gives a pending get the result of any get at its index."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.gets = {}

    def on_get(self, request):
        super().on_get(request)
        if self.role == "leader":
            self.gets[self.last] = self.pending.pop(request["MID"])

    def execute(self, entry):
        super().execute(entry)
        if (request := self.gets.pop(self.applied + 1, None)) and "key" in entry and "value" not in entry:
            self.reply(request, "ok", value=self.data.get(entry["key"], ""))


class SilentFollowers(Figure2):
    def on_put(self, request):
        if self.role == "leader":
            super().on_put(request)


class ElectionsOnly(Figure2):
    def on_put(self, request):
        pass


class ProxyWithTimeout(MaelstromNode):
    """Answers a request that it has forwarded with the error `CODE` when it learns of another leader."""

    CODE = 11

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.forwarded = []

    def step(self, now, line):
        lines = super().step(now, line)
        self.forwarded += [each for each in map(json.loads, lines) if each["src"].startswith("c")]
        for each in [each for each in self.forwarded if each["dest"] != self.replica.leader]:
            self.forwarded.remove(each)
            error = {"type": "error", "code": self.CODE, "in_reply_to": each["body"]["msg_id"]}
            lines.append(self.line(each["src"], error))
        return lines


def outcomes(design, rule, *switches):
    return [play(design, switches, rule, seed).outcome for seed in SEEDS]


def with_error(**fields):
    """Return a node that refuses its pending requests when it is deposed, with these fields instead of the code 11."""

    def change(line):
        if line["body"].get("code") == 11:
            del line["body"]["code"]
            line["body"].update(fields)
        return line

    return type("Refusing", (rewriting(change),), {"DESIGN": RefusesPending})


@pytest.mark.parametrize("design", [Unreplicated, as_maelstrom(Unreplicated)])
@pytest.mark.parametrize("rule", ["serve", "linearizable"])
def test_store_without_replication_fails_although_it_has_no_leader(design, rule):
    for each in outcomes(design, rule):
        assert each.evidence == "wrong reply"
        assert "sent each other no message" in each.advice


def test_random_history_finds_a_stale_read_of_a_leader_that_cannot_be_recognized():
    class Disguised(as_maelstrom(ReadsLocally)):
        """Wraps every message between nodes in the same way."""

        def step(self, now, line):
            if line and "data" in (message := json.loads(line))["body"]:
                line = json.dumps({**message, "body": json.loads(message["body"]["data"])})
            return super().step(now, line)

        def line(self, dest, body):
            return super().line(dest, {"type": "raft", "data": json.dumps(body)} if dest[0] == "n" else body)

    assert not play(Disguised, [], "confirmed-reads", 1).outcome.had_leader
    assert {each.evidence for each in outcomes(Disguised, "linearizable")} == {"wrong reply"}


def test_random_history_passes_a_correct_node_whose_leader_cannot_be_recognized():
    assert play(as_maelstrom(Thesis), [], "linearizable", 1).outcome.verdict == "passed"


def test_report_of_a_random_history_lists_only_the_requests_in_conflict(tmp_path):
    result = report(as_maelstrom(ReadsLocally), [], "linearizable", 1, tmp_path)
    assert any("a partition separates" in each for each in result.events)
    assert len(result.events) < 12


@pytest.mark.parametrize("rule", ["confirmed-reads", "new-leader-reads"])
def test_cas_that_is_refused_from_outdated_data_fails(rule):
    for each in outcomes(as_maelstrom(RefusesCasLocally), rule):
        assert each.evidence == "wrong reply"
        assert "Guess: Refusing a cas reads the key" in each.advice
        assert names_rule(each.advice, rule)


@pytest.mark.parametrize("design", [RefusesCasLocallyWhenIdle, DeniesKeysLocally])
def test_deposed_leader_that_answers_only_some_requests_from_its_own_state_fails(design):
    assert {each.evidence for each in outcomes(as_maelstrom(design), "confirmed-reads")} == {"wrong reply"}


def test_wrong_reply_before_the_leader_is_identified_does_not_count_as_a_missing_leader():
    found = outcomes(as_maelstrom(FollowersReadLocally), "serve")
    assert {(each.evidence, each.had_leader) for each in found} == {("wrong reply", True)}


def test_definite_errors_are_tested_on_a_leader_that_waits_for_a_reply_before_it_sends_more_entries():
    node = as_maelstrom(Textbook)
    assert {each.verdict for each in outcomes(node, "definite-errors")} == {"passed"}
    assert {each.evidence for each in outcomes(node, "definite-errors", "refuse", "forgetful")} == {"wrong reply"}


@pytest.mark.parametrize("switches", [["refuse"], ["refuse", "no-op"]])
def test_definite_error_for_an_overwritten_entry_fails_unless_a_later_term_has_committed(switches):
    for each in outcomes(as_maelstrom(RefusesOverwritten), "definite-errors", *switches):
        assert (each.evidence, names_rule(each.advice, "definite-errors")) == ("wrong reply", True)
    for each in outcomes(as_maelstrom(RefusesAfterLaterCommit), "definite-errors", *switches):
        assert each.verdict == "passed"


def test_definite_error_after_a_timeout_fails():
    for each in outcomes(as_maelstrom(RefusesAfterTimeout), "definite-errors", "refuse"):
        assert (each.evidence, names_rule(each.advice, "definite-errors")) == ("wrong reply", True)


@pytest.mark.parametrize("design", [with_error(code=11), with_error(code=14), with_error(code=30), ProxyWithTimeout])
def test_request_that_takes_effect_after_a_definite_error_fails(design):
    for each in outcomes(design, "definite-errors", *["refuse"] * (design is not ProxyWithTimeout)):
        assert (each.evidence, names_rule(each.advice, "definite-errors")) == ("wrong reply", True)


@pytest.mark.parametrize("fields", [{}, {"code": 0}, {"code": 13}, {"code": 1000}, {"code": None}, {"code": "11"}])
def test_request_may_take_effect_after_an_indefinite_error(fields):
    assert play(with_error(**fields), ["refuse"], "definite-errors", 1).outcome.verdict == "passed"


@pytest.mark.parametrize("design", [RepliesByIndex, as_maelstrom(RepliesByIndex)])
def test_get_that_returns_the_result_of_another_entry_at_its_index_fails(design):
    for each in outcomes(design, "replaced-entry"):
        assert each.evidence == "wrong reply"
        assert names_rule(each.advice, "replaced-entry")


def test_success_of_another_type_of_request_is_a_wrong_reply():
    outcome = play(rewriting(with_body("write_ok", type="read_ok")), [], "serve", 1).outcome
    assert outcome.evidence == "wrong reply"
    assert outcome.advice.startswith("The reply does not fit its request")


def test_first_put_goes_to_the_leader_that_the_traffic_shows():
    for seed in SEEDS:
        run = play(as_maelstrom(SilentFollowers), [], "serve", seed)
        assert run.outcome.verdict == "passed"
        assert any((first := run.history.find(client, 1)) and first.is_ok for client in run.CLIENTS)


@pytest.mark.parametrize("design", [ElectionsOnly, as_maelstrom(ElectionsOnly)])
def test_replica_without_a_log_passes_the_first_milestone(design):
    for rule in (each.name for each in RULES.values() if each.milestone == "election"):
        assert {(each.verdict, each.had_leader) for each in outcomes(design, rule)} == {("passed", True)}


@pytest.mark.parametrize("wrap", [lambda design: design, as_maelstrom])
def test_election_fails_if_a_bare_majority_elects_no_leader(wrap):
    class NeedsFour(ElectionsOnly):
        def lead(self):
            if len(self.votes) > self.majority:
                super().lead()

    outcome = play(wrap(NeedsFour), [], "election", 1).outcome
    assert outcome.evidence == "no progress"
    assert "None is recognized as a leader's" in outcome.advice
    assert names_rule(outcome.advice, "election")


@pytest.mark.parametrize(
    ("used", "waited", "printed", "verdict"),
    [
        (0.4, 0.6, 0, "failed"),
        (0.05, 0.95, 0, "failed"),
        (0.005, 0.3, 10**6, "failed"),
        (0.005, 0.3, 10**4, "not reached"),
    ],
)
def test_machine_is_not_called_busy_if_the_replica_itself_uses_the_cpu(used, waited, printed, verdict):
    def measure(now):
        run.scheduling_delay.note("0001", waited * now)
        run.scheduling_delay.note_used("0001", used * now, int(printed * now))

    run = DirectedRun(lambda run: Attempts(RULES["failover"], run).play(), 1)
    for second in range(200):
        run.scheduler.at(second, measure)
    VirtualCluster(run, Textbook, ["no-failover"], 0.002).run_to_end()
    assert run.outcome.verdict == verdict
    assert ("too busy" in run.outcome.reason) != ("kept a CPU busy" in run.outcome.advice)


def has_order(requests):
    """Try every order of every choice of the puts without a reply. The meaning of the replies is written anew here."""

    def fits(order):
        value = ""
        for place, each in enumerate(order):
            if any(later.reply and later.replied_at < each.sent_at for later in order[place:]):
                return False
            if each.kind == "get":
                is_right = value == each.value
            elif each.error:
                is_right = value == "" if each.error == 20 else value != each.expected
            else:
                is_right, value = each.expected in {None, value}, each.value
            if not is_right:
                return False
        return True

    certain = [each for each in requests if each.reply and each.error != 11]
    possible = [*certain, *(each for each in requests if each.kind == "put" and not each.reply)]
    orders = (order for size in range(len(certain), len(possible) + 1) for order in permutations(possible, size))
    return any(set(certain) <= set(order) and fits(order) for order in orders)


def test_check_of_each_reply_agrees_with_a_search_of_all_orders():
    verdicts = set()
    for seed in range(sized(2000)):
        rng = Random(seed)
        history, requests = NumericHistory(("c1",), rng), []
        for now in range(12):
            values = [each.value for each in requests if each.kind == "put"]
            waiting = [each for each in requests if not each.reply]
            if len(requests) < 6 and (not waiting or rng.random() < 0.6):
                kind = rng.choice(["get", "put", "put"])
                expected = rng.choice([None, *values]) if kind == "put" else None
                requests.append(history.add(now, "n0", kind, "1", expected, None))
            elif waiting:
                request = rng.choice(waiting)
                error = rng.choice([None, None, None, 11, *[20, 22, 22] * bool(request.expected)])
                reply = Answer(
                    type="fail" if error else "ok", mid=request.mid, leader="", value=rng.choice(["", *values])
                )
                try:
                    history.answer(now, "c1", reply, error)
                except FailureError:
                    assert not has_order(requests), seed
                    verdicts.add("wrong")
                    break
        else:
            assert has_order(requests), seed
            verdicts.add("right")
    assert verdicts == {"wrong", "right"}


def test_definite_error_covers_only_one_copy_of_a_request_that_the_test_has_duplicated():
    history = NumericHistory(("c1",), Random(1))
    put = history.add(0, "n0", "put", "1", None, None)
    history.note_duplicate(lambda value: value == put.value)
    history.answer(1, "c1", Answer(type="fail", mid=put.mid, leader=""), 11)
    get = history.add(2, "n0", "get", "1", None, None)
    history.answer(3, "c1", Answer(type="ok", mid=get.mid, leader="", value=put.value))
    assert get.is_ok
