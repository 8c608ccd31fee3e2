"""A put that a client sends several times takes effect once, as long as it is remembered (Raft §8)."""

import pytest

from audit.reading.records import Event
from audit.rules.history import effects
from audit.rules.invariants import Rule
from tests.audit.facts import Facts, entry
from tests.audit.rules.history.request_facts import commit, get, put


def applied(facts: Facts, first: int, *mids: str) -> None:
    """A state machine takes puts that have their names as values, and nobody is answered."""
    facts.applies(0, first, *(entry(1, mid, mid) for mid in mids))


def test_audit_counts_a_resent_put_as_one_operation() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "one")
    facts.asks(1, "put", "p1", "one")
    facts.answers(1, "redirect", "p1")
    put(facts, 0, "p2", 1, "two")
    put(facts, 2, "p1", 2, "one")
    (first, second) = facts.history().operations()
    assert (first.mid, second.mid) == ("p2", "p1")
    assert (second.invoked_at, second.returned_at) == (0.001, facts.at - 0.001)


def test_audit_expects_a_deduplicated_put_to_have_no_effect_on_reads() -> None:
    """The first sending was committed and not answered; the second is answered ok, and changes nothing."""
    facts = Facts()
    facts.asks(0, "put", "p1", "one")
    applied(facts, 1, "p1")
    facts.asks(0, "put", "p2", "p2")
    commit(facts, 0, "p2", 2, "p2")
    facts.asks(1, "put", "p1", "p1")
    commit(facts, 1, "p1", 3, "p1")
    get(facts, 0, "g1", "p2")
    assert facts.history_violations() == []


def test_audit_flags_resent_put_that_takes_effect_again() -> None:
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    put(facts, 0, "p2", 2, "two")
    put(facts, 1, "p1", 3, "one")
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_expects_a_put_resent_after_the_deduplication_window_to_take_effect_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(effects, "DEDUPLICATION_WINDOW", 2)
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    put(facts, 0, "p2", 2, "two")
    put(facts, 0, "p3", 3, "three")
    put(facts, 1, "p1", 4, "one")
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == []
    operations = facts.history().operations()
    assert sorted(each.mid for each in operations if each.kind == "put") == ["p1", "p1", "p2", "p3"]


def test_audit_requires_deduplication_of_a_put_resent_at_the_edge_of_the_window(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(effects, "DEDUPLICATION_WINDOW", 2)
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    put(facts, 0, "p2", 2, "two")
    put(facts, 1, "p1", 3, "one")
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_counts_a_put_applied_at_two_replicas_as_one_effect(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(effects, "DEDUPLICATION_WINDOW", 2)
    facts = Facts()
    facts.asks(0, "put", "p1", "p1")
    put(facts, 0, "p1", 1, "p1")
    applied(facts, 2, "a", "b", "c")
    for index, mid in enumerate(("p1", "a", "b", "c"), start=1):
        facts.applies(1, index, entry(1, mid, mid))
    assert [each.mid for each in facts.history().operations()].count("p1") == 1


def test_audit_expects_a_put_rejected_by_every_replica_to_have_no_effect() -> None:
    facts = Facts()
    for node in (0, 1):
        facts.asks(node, "put", "p1", "one")
        facts.answers(node, "redirect", "p1")
    assert facts.history().operations() == []
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_allows_put_rejected_on_resend_to_have_been_applied_the_first_time() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "p1", since=0)
    applied(facts, 1, "p1")
    facts.asks(1, "put", "p1", "p1", since=0)
    facts.answers(1, "fail", "p1")
    get(facts, 0, "g1", "p1")
    assert facts.history_violations() == []


def test_audit_keeps_a_resent_put_without_a_reply_as_an_open_operation() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "one")
    facts.asks(1, "put", "p1", "one")
    (operation,) = facts.history().operations()
    assert (operation.invoked_at, operation.returned_at) == (0.001, None)


def test_audit_allows_either_of_two_puts_with_the_same_message_id_to_take_effect() -> None:
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    put(facts, 0, "p1", 2, "other")
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == []
    get(facts, 0, "g2", "other")
    assert facts.history_violations() == []


def test_audit_allows_a_put_marked_as_resent_to_have_reached_a_killed_replica() -> None:
    """0000 was asked, and killed; its client asks 0001 again, which redirects it."""
    facts = Facts()
    facts.killed.add(0)
    facts.asks(0, "get", "g0")
    facts.asks(1, "put", "p1", "one", since=0)
    facts.answers(1, "redirect", "p1")
    facts.applies(1, 1, entry(1, "p1", "one"))
    assert facts.history_violations() == []


def after_a_kill(*, repeats: bool, later_s: float = 0.0) -> Facts:
    """A replica was killed; another one denies a put that is applied, for its client may have asked the first."""
    facts = Facts()
    facts.killed.add(0)
    facts.asks(0, "get", "g0")
    if repeats:
        for node in (1, 2):
            facts.asks(node, "get", "g1")
    facts.at += later_s
    facts.asks(1, "put", "p1", "one")
    facts.answers(1, "redirect", "p1")
    facts.applies(1, 1, entry(1, "p1", "one"))
    return facts


def test_audit_allows_a_resending_client_to_have_reached_a_replica_just_before_its_kill() -> None:
    assert after_a_kill(repeats=True).history_violations() == []
    assert after_a_kill(repeats=True, later_s=effects.LAST_REQUESTS_S).history_violations() == [
        Rule.REJECTED_NOT_APPLIED
    ]


def test_audit_flags_an_applied_put_that_was_rejected_if_its_client_never_resends() -> None:
    assert after_a_kill(repeats=False).history_violations() == [Rule.REJECTED_NOT_APPLIED]


def test_audit_flags_an_applied_put_that_was_rejected_if_all_trails_are_complete() -> None:
    facts = Facts()
    facts.asks(1, "put", "p1", "one", since=0)
    facts.answers(1, "fail", "p1")
    facts.applies(1, 1, entry(1, "p1", "one"))
    assert facts.history_violations() == [Rule.REJECTED_NOT_APPLIED]


def test_audit_allows_put_resent_during_its_reply_to_get_a_second_reply() -> None:
    """The first is redirected because of what a replica says in the same message, and the second is taken then."""
    facts = Facts()
    facts.asks(0, "put", "p1", "one")
    facts.asks(0, "put", "p1", "one")
    facts.answers(0, "redirect", "p1")
    facts.answers(0, "redirect", "p1")
    assert facts.history_violations() == []
    facts.answers(0, "redirect", "p1")
    assert facts.history_violations() == [Rule.ONE_REPLY]


def test_audit_allows_put_resent_during_its_rejection_to_take_effect() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "one")
    facts.asks(0, "put", "p1", "one")
    facts.answers(0, "redirect", "p1")
    facts.applies(1, 1, entry(1, "p1", "one"))
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == []


def test_audit_allows_only_one_reply_to_a_put_resent_before_its_reply() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "one")
    facts.asks(0, "put", "p1", "one")
    facts.took(0, "consensus", "Appended", {})
    facts.answers(0, "redirect", "p1")
    assert facts.history_violations() == []
    facts.answers(0, "redirect", "p1")
    assert facts.history_violations() == [Rule.ONE_REPLY]


def test_audit_counts_a_get_resent_while_the_state_machine_reads_as_a_new_request() -> None:
    """Consensus has finished with the first by then."""
    facts = Facts()
    facts.asks(0, "get", "g1")
    told = facts.took(0, "consensus", "Appended", {})
    facts.asks(0, "get", "g1")
    facts.took(0, "state_machine", "Read", {}, ("consensus", told))
    facts.answers(0, "ok", "g1", "state_machine", value="")
    again = facts.took(0, "consensus", "Appended", {})
    facts.took(0, "state_machine", "Read", {}, ("consensus", again))
    facts.answers(0, "ok", "g1", "state_machine", value="")
    assert facts.history_violations() == []
    assert len(facts.history().operations()) == 2
    facts.answers(0, "ok", "g1", "state_machine", value="")
    assert facts.history_violations() == [Rule.ONE_REPLY]


@pytest.mark.parametrize("is_held", [False, True])
def test_audit_allows_a_slow_reply_to_a_get_whose_second_copy_was_redirected(is_held: bool) -> None:
    facts = Facts()
    facts.asks(0, "get", "g1")
    told = facts.took(0, "consensus", "Appended", {})
    put(facts, 1, "p1", 1, "one")
    facts.asks(0, "get", "g1")
    if is_held:
        facts.took(0, "consensus", "Appended", {})
    facts.answers(0, "redirect", "g1")
    facts.took(0, "state_machine", "Read", {}, ("consensus", told))
    facts.answers(0, "ok", "g1", "state_machine", value="")
    assert facts.history_violations() == []
    facts.answers(0, "ok", "g1", "state_machine", value="")
    assert facts.history_violations() == [Rule.ONE_REPLY]


def test_audit_allows_put_resent_after_a_trail_gap_to_take_effect_again() -> None:
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    put(facts, 0, "p2", 2, "two")
    facts.write(Event(at=0.0, clock=0, node="0002", event="trail.shed", level="warning", fields={"count": 1}))
    facts.asks(1, "put", "p1", "one")
    get(facts, 1, "g1", "one")
    assert facts.history_violations() == []
