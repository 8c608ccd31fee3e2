"""Connections that share `Turns` look for a node a few at a time."""

from functools import partial

from hypothesis import given
from hypothesis import strategies as st

from client_failover.turns import Turns
from tests.client_failover.application import SessionStage


def applications(stage, count, **options):
    turns, found = Turns(attaching_max=1), [stage.application(**options) for _ in range(count)]
    for app in found:
        wake, node = partial(lambda app: stage.cluster.at(stage.cluster.now, app.submit), app), app.core.node
        app.core._attach = lambda wake=wake, node=node: turns.run(node.attach(), node, wake)
    return found


def test_proxy_connections_connect_to_the_cluster_in_turns_and_all_are_served() -> None:
    apps = applications(SessionStage(), 4)
    for app in apps:
        app.submit("INCR n")
    assert [app.core.is_attached for app in apps] == [True, False, False, False]
    apps[1].core.abandon()
    assert sorted(apps[each].take(1)[0] for each in (0, 2, 3)) == [1, 2, 3]


def test_time_that_a_proxy_connection_waits_in_line_to_connect_counts_towards_its_timeout() -> None:
    stage = SessionStage()
    apps = applications(stage, 3, timeout_s=2.0)
    for name in stage.cluster.nodes:
        stage.kill(name)
    begun = stage.cluster.now
    for app in apps:
        app.submit("INCR n")
    assert {app.take(1)[0].split()[0] for app in apps} == {"-UNAVAILABLE"}
    assert stage.cluster.now - begun < 2.5


def test_proxy_client_that_does_not_read_does_not_keep_others_from_connecting_to_the_cluster() -> None:
    stage = SessionStage()
    stuck, other = applications(stage, 2)
    stuck.drops_replies = True
    stuck.core.node.set_paused(True, stage.cluster.now)
    stuck.submit("INCR n")
    assert other.call("INCR n") == 1


def test_clients_with_a_changed_password_do_not_keep_others_from_connecting_to_the_cluster() -> None:
    stage = SessionStage()
    *outdated, other = applications(stage, 5)
    other.call("ACL SETUSER ann on >old ~* +@all")
    for app in outdated:
        app.call("AUTH ann old")
    other.call("ACL SETUSER ann <old >new")
    for app in (*outdated, other):
        app.break_connection()
        app.submit("INCR n")
    assert (other.take(1), [app.replies for app in outdated]) == ([1], [[]] * 4)


@given(st.lists(st.tuples(st.booleans(), st.integers(0, 11))))
def test_turns_stay_within_their_limits_and_none_is_unused_while_a_connection_could_take_it(steps) -> None:
    turns, active, present = Turns(attaching_max=2), set(), set()
    wakes = [partial(active.add, number) for number in range(12)]
    for enters, number in steps:
        if enters:
            present.add(number)
            if turns.enter(wakes[number], number % 3):
                active.add(number)
        else:
            present.discard(number)
            active.discard(number)
            turns.leave(wakes[number])
        counts = [sum(each % 3 == login for each in active) for login in range(3)]
        assert active <= present
        assert len(active) <= 3
        assert max(counts) <= 2
        assert len(active) == 3 or all(counts[each % 3] == 2 for each in present - active)
