"""Requests pending at a restarted replica are never answered by it."""

from simulator.clients.requests import Attempt
from simulator.report.request_stats import count_requests
from simulator.scenarios.events import Restart
from simulator.scenarios.ids import NodeId
from tests.simulator.machine import Machine
from tests.simulator.stage import FOLLOWER, LEADER, requests_in


def test_simulator_times_a_leader_restart_as_a_failover_that_the_new_process_may_end() -> None:
    machine = Machine(Restart(time=1, after_s=0.5), requests=5)
    machine.until(1.7)
    assert [(each.leader, each.cause, each.at) for each in machine.run.failovers.all] == [(LEADER, "killed", 1.5)]
    machine.say(LEADER, "FFFF", "hello")
    (request,) = requests_in(machine.until(2.0))
    machine.say(LEADER, str(request["src"]), "ok", LEADER, MID=request["MID"])
    assert machine.run.failovers.all[0].served_at == 2.5


def test_simulator_times_no_failover_for_the_restart_of_a_follower() -> None:
    machine = Machine(Restart(time=1, replica="follower"))
    machine.until(3.0)
    assert machine.run.failovers.all == []
    assert machine.run.cluster.leader == LEADER


def restarted(*, after_s: float = 0.5) -> tuple[Machine, list[Attempt]]:
    """Return a run whose follower has just restarted, and the requests that were pending at its old process."""
    machine = Machine(Restart(time=1, replica=FOLLOWER, after_s=after_s), requests=60)
    machine.until(1.0)
    waiting = [each for each in machine.run.clients.attempts() if each.replica == FOLLOWER]
    assert 0 < len(waiting) < len(machine.run.clients.requests)
    machine.until(1.0 + after_s)
    machine.say(FOLLOWER, "FFFF", "hello")
    return machine, waiting


def say_ok(machine: Machine, sender: NodeId, attempt: Attempt) -> None:
    machine.say(sender, attempt.request.client, "ok", MID=attempt.mid)


def test_simulator_does_not_count_requests_at_a_dead_process_as_in_flight() -> None:
    machine, waiting = restarted()
    assert machine.run.clients.in_flight == len(machine.run.clients.requests) - len(waiting)


def test_simulators_in_flight_count_is_unchanged_by_a_reply_to_a_request_at_a_dead_process() -> None:
    machine, waiting = restarted()
    before = machine.run.clients.in_flight
    say_ok(machine, LEADER, waiting[0])
    assert waiting[0].answered_at is not None
    assert machine.run.clients.in_flight == before


def test_simulators_pending_count_stays_at_zero_after_a_late_reply_of_a_killed_process() -> None:
    machine = Machine(Restart(time=1, replica=FOLLOWER), requests=60)
    machine.until(1.0)
    attempt = next(each for each in machine.run.clients.attempts() if each.replica == FOLLOWER)
    say_ok(machine, FOLLOWER, attempt)
    assert attempt.answered_at is not None
    assert machine.run.clients.waiting_at[FOLLOWER] == 0


def test_simulator_counts_requests_at_a_restarted_process_as_in_flight_until_answered() -> None:
    machine, _ = restarted()
    machine.until(2.5)
    fresh = [each for each in machine.run.clients.attempts() if each.incarnation == 2]
    assert {each.replica for each in fresh} == {FOLLOWER}
    before = machine.run.clients.in_flight
    say_ok(machine, FOLLOWER, fresh[0])
    assert machine.run.clients.in_flight == before - 1


def test_simulator_counts_only_requests_at_the_old_process_as_lost_to_a_restart() -> None:
    machine, waiting = restarted()
    machine.until(60.0)
    fresh = [each for each in machine.run.clients.attempts() if each.incarnation == 2]
    assert fresh
    figures = count_requests(machine.run)
    assert (figures.unanswered_killed, figures.unanswered_other) == (len(waiting), 60 - len(waiting))


def test_simulator_counts_requests_at_a_process_that_never_returns_as_lost_to_the_kill() -> None:
    machine = Machine(Restart(time=1, replica=FOLLOWER, after_s=600), requests=60)
    machine.until(60.0)
    at_it = [each for each in machine.run.clients.attempts() if each.replica == FOLLOWER]
    assert count_requests(machine.run).unanswered_killed == len(at_it) > 0


def test_simulator_classifies_an_unanswered_retried_request_by_its_last_attempt() -> None:
    machine, waiting = restarted()
    attempt = waiting[0]
    machine.say(LEADER, attempt.request.client, "redirect", LEADER, MID=attempt.mid)
    machine.until(60.0)
    assert count_requests(machine.run).unanswered_killed == len(waiting) - 1


def test_simulated_clients_stop_using_a_leader_that_was_restarted() -> None:
    machine = Machine(Restart(time=1, after_s=0.5), requests=60)
    for request in requests_in(machine.until(0.9)):
        machine.answer(request, leader=LEADER)
    machine.until(1.4)
    late = [each for each in machine.run.clients.attempts() if each.sent_at > 1.5]
    assert late
    assert LEADER not in {each.replica for each in late}
