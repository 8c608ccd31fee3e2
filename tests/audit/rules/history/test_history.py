"""The history check: which replies to clients are violations."""

from audit.reading.records import Event
from audit.rules.invariants import Rule
from linearizability import Operation
from tests.audit.facts import CLIENT, Facts, entry
from tests.audit.rules.history.request_facts import get, put


def test_audit_accepts_a_correct_client_history() -> None:
    facts = Facts()
    get(facts, 0, "g0", "")
    put(facts, 0, "p1", 1, "one")
    get(facts, 0, "g1", "one")
    facts.asks(1, "put", "p2", "two")
    facts.answers(1, "redirect", "p2")
    facts.asks(0, "put", "p3", "three")
    facts.answers(0, "fail", "p3")
    facts.applies(1, 1, entry(1, "p1", "one"))
    found = facts.history()
    assert (found.violations, found.unchecked) == ((), ())


def test_audit_reports_a_stale_read_as_a_linearizability_violation() -> None:
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    put(facts, 0, "p2", 2, "two")
    get(facts, 1, "g1", "one")
    found = facts.history().violations
    assert [each.rule for each in found] == [Rule.LINEARIZABLE]
    assert "get g1 of client 0010 answered 'one'" in found[0].sentence
    assert "0001.jsonl:2" in found[0].places


def test_audit_allows_an_unanswered_put_to_take_effect_or_not() -> None:
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    facts.asks(0, "put", "p2", "two")
    get(facts, 0, "g1", "one")
    get(facts, 0, "g2", "two")
    assert facts.history_violations() == []
    get(facts, 0, "g3", "one")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_reports_reading_a_redirected_put_as_a_linearizability_violation() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "one")
    facts.answers(0, "redirect", "p1")
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_leaves_an_unanswered_get_out_of_the_client_history() -> None:
    facts = Facts()
    facts.asks(0, "get", "g1")
    assert facts.history().operations() == []
    assert facts.history_violations() == []


def test_audit_times_a_client_operation_from_its_arrival_to_its_reply() -> None:
    facts = Facts()
    put(facts, 0, "p1", 1, "one")
    expected = Operation(client=CLIENT, mid="p1", kind="put", key="k", value="one", invoked_at=0.001, returned_at=0.003)
    assert facts.history().operations() == [expected]


def test_audit_dates_a_request_from_when_the_socket_reader_receives_it() -> None:
    """A leader reads what was committed by then, though its Consensus may take the request much later."""
    facts = Facts()
    put(facts, 0, "p1", 1, "old")
    facts.took(1, "socket_reader", "Datagrams", {})
    held_up = facts.took(1, "socket_reader", "Datagrams", {})
    put(facts, 0, "p2", 2, "new")
    facts.asks(1, "get", "g1", by=("socket_reader", held_up))
    facts.answers(1, "ok", "g1", "state_machine", value="old")
    assert facts.history_violations() == []


def test_audit_does_not_date_a_request_by_an_earlier_socket_reader_delivery() -> None:
    facts = Facts()
    facts.took(1, "socket_reader", "Datagrams", {})
    put(facts, 0, "p1", 1, "old")
    put(facts, 0, "p2", 2, "new")
    prompt = facts.took(1, "socket_reader", "Datagrams", {})
    facts.asks(1, "get", "g1", by=("socket_reader", prompt))
    facts.answers(1, "ok", "g1", "state_machine", value="old")
    assert facts.history_violations() == [Rule.LINEARIZABLE]


def test_audit_does_not_check_linearizability_when_replica_clocks_differ() -> None:
    facts = Facts()
    facts.opened(1, incarnation=2, wall=0.06)
    put(facts, 0, "p1", 1, "one")
    get(facts, 1, "g1", "")
    found = facts.history()
    assert found.violations == ()
    assert found.unchecked == ("The replicas' clocks differ by 0.060 s: linearizability was not checked.",)


def test_audit_checks_the_history_of_one_machine_although_its_date_was_set_back() -> None:
    facts = Facts()
    facts.killed.add(1)
    facts.opened(1, incarnation=2, wall=-30.0)
    put(facts, 0, "p1", 1, "one")
    get(facts, 2, "g1", "")
    found = facts.history()
    assert [each.rule for each in found.violations] == [Rule.LINEARIZABLE]
    assert found.unchecked == ()


def test_audit_flags_reply_without_a_request() -> None:
    facts = Facts()
    facts.asks(1, "get", "g1")
    facts.answers(0, "ok", "g1", value="")
    found = facts.history().violations
    assert [each.rule for each in found] == [Rule.ONE_REPLY]
    assert found[0].sentence == "0000 answers ok to g1 of 0010, which was never requested"


def test_audit_flags_second_reply_to_a_request() -> None:
    facts = Facts()
    facts.asks(0, "get", "g1")
    facts.answers(0, "redirect", "g1")
    facts.answers(0, "ok", "g1", value="")
    found = facts.history().violations
    assert [each.rule for each in found] == [Rule.ONE_REPLY]
    assert found[0].sentence == "0000 answers ok to g1 of 0010, which it has answered redirect before"
    assert found[0].places == ("0000.jsonl:3", "0000.jsonl:4")


def test_audit_counts_a_request_received_twice_before_its_reply_as_one_request() -> None:
    facts = Facts()
    facts.asks(0, "get", "g1")
    facts.asks(0, "get", "g1")
    facts.took(0, "consensus", "Appended", {})
    facts.answers(0, "ok", "g1", value="")
    assert facts.history_violations() == []
    facts.answers(0, "ok", "g1", value="")
    assert facts.history_violations() == [Rule.ONE_REPLY]


def test_audit_counts_a_request_received_again_after_its_reply_as_a_new_request() -> None:
    facts = Facts()
    get(facts, 0, "g1", "")
    get(facts, 0, "g1", "")
    assert facts.history_violations() == []


def test_audit_flags_put_applied_after_its_rejection() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "v")
    facts.answers(0, "redirect", "p1")
    facts.applies(1, 1, entry(1, "p1"))
    found = facts.history().violations
    assert [each.rule for each in found] == [Rule.REJECTED_NOT_APPLIED]
    assert found[0].sentence == "0001 applies the put p1 of 0010, which was rejected"


def test_audit_flags_put_rejected_after_being_applied() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "v")
    facts.applies(1, 1, entry(1, "p1"))
    facts.answers(0, "fail", "p1")
    assert facts.history_violations() == [Rule.REJECTED_NOT_APPLIED]


def test_audit_allows_put_redirected_by_one_replica_to_succeed_at_another() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "v")
    facts.answers(0, "redirect", "p1")
    put(facts, 1, "p1", 1)
    assert facts.history_violations() == []


def test_audit_flags_an_acknowledged_but_uncommitted_put() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "v")
    facts.asks(0, "put", "p2", "v")
    told = facts.took(0, "consensus", "Appended", {})
    facts.answers(0, "ok", "p1")
    facts.takes_apply(0, 1, entry(1, "p2"), by=told)
    found = facts.history().violations
    assert [each.rule for each in found] == [Rule.OK_MEANS_COMMITTED]
    assert found[0].sentence == "0000 answers ok to the put p1 of 0010, which is not committed"


def test_audit_flags_an_acknowledged_put_that_is_never_applied() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "v")
    facts.answers(0, "ok", "p1")
    facts.took(0, "state_machine", "Read", {}, ("consensus", 1))
    assert facts.history_violations() == [Rule.OK_MEANS_COMMITTED]


def test_audit_accepts_an_acknowledged_put_if_the_trail_ends_before_it_is_applied() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "v")
    facts.answers(0, "ok", "p1")
    assert facts.history_violations() == []


def test_audit_accepts_a_put_acknowledged_while_an_earlier_apply_without_it_is_still_queued() -> None:
    facts = Facts()
    facts.asks(0, "put", "p1", "v")
    earlier = facts.took(0, "consensus", "Appended", {})
    told = facts.took(0, "consensus", "Appended", {})
    facts.answers(0, "ok", "p1")
    facts.takes_apply(0, 1, entry(1), by=earlier)
    facts.takes_apply(0, 2, entry(1, "p1"), by=told)
    assert facts.history_violations() == []


def test_audit_flags_applying_an_unrequested_put() -> None:
    facts = Facts()
    facts.applies(0, 1, entry(1, "p1"))
    found = facts.history().violations
    assert [each.rule for each in found] == [Rule.WRITES_REQUESTED]
    assert found[0].sentence == "0000 applies the put p1 of 0010, which was never requested"


def test_audit_excuses_an_applied_put_without_a_request_if_a_replica_was_killed() -> None:
    facts = Facts()
    facts.killed.add(2)
    facts.asks(1, "get", "g0")
    facts.applies(0, 1, entry(1, "p1", "one"))
    get(facts, 0, "g1", "one")
    assert facts.history_violations() == []


def test_audit_excuses_an_applied_put_without_a_request_if_a_replica_has_no_trail() -> None:
    facts = Facts()
    facts.names.append("0003")
    facts.applies(0, 1, entry(1, "p1", "one"))
    found = facts.history()
    assert found.violations == ()
    assert found.unchecked == ("0003 left no trail: its replies to clients were not checked.",)


def test_audit_does_not_check_requests_that_may_lie_in_a_trail_gap() -> None:
    facts = Facts()
    shed = Event(at=0.0, clock=0, node="0000", event="trail.shed", level="warning", fields={"count": 1})
    facts.write(shed)
    facts.answers(0, "ok", "g1", value="")
    get(facts, 0, "g2", "")
    facts.answers(0, "ok", "g2", value="")
    get(facts, 0, "g3", "of a put that nobody saw")
    found = facts.history()
    assert found.violations == ()
    assert [sentence.partition(":")[0] for sentence in found.unchecked] == [
        "For 0000, it dropped records that it could not write fast enough"
    ]


def test_audit_treats_an_undecodable_request_as_a_trail_gap() -> None:
    facts = Facts()
    facts.took(0, "consensus", "Inbound", {"requests": [{"type": "got"}]})
    assert facts.history().unchecked == (
        "For 0000, the record at 0000.jsonl:2 cannot be decoded: its replies to clients were not fully checked.",
    )


def test_audit_does_not_take_messages_between_replicas_for_client_replies() -> None:
    facts = Facts()
    facts.sends(0, "vote_reply", 1, term=1, granted=True)
    assert facts.history_violations() == []
