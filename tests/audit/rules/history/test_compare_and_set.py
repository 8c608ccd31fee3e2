"""The results of cas in a trail."""

import pytest

from audit.rules.invariants import Rule
from tests.audit.facts import Facts, entry
from tests.audit.rules.history.request_facts import get, put


def applied(facts, mid, index):
    facts.applies(0, index, {"term": 1, "write": {**entry(1, mid, mid)["write"], "operation": "cas"}})


def cas(facts, mid, index, reply="ok", **fields):
    facts.asks(0, "cas", mid, mid, expected="")
    applied(facts, mid, index)
    facts.answers(0, reply, mid, "state_machine", **fields)


@pytest.mark.parametrize("result", [True, False, None])
@pytest.mark.parametrize("second", ["winner", "rival"])
def test_audit_expects_a_rival_to_lose_and_a_resent_winner_to_win(second, result):
    facts = Facts()
    cas(facts, "winner", 1, result=True)
    cas(facts, second, 2, result=result)
    assert facts.history_violations() == ([] if result is (second == "winner") else [Rule.LINEARIZABLE])


def test_audit_lets_a_cas_with_a_forgotten_result_take_effect():
    facts = Facts()
    cas(facts, "a", 1, "fail")
    get(facts, 0, "g", "a")
    assert facts.history_violations() == []


def test_audit_accepts_the_result_of_a_first_copy_that_is_in_no_trail():
    facts = Facts()
    facts.killed.add(1)
    applied(facts, "a", 1)
    put(facts, 0, "p", 2)
    cas(facts, "a", 3, result=True)
    assert facts.history_violations() == []
