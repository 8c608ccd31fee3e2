"""Timers, sorted maps and watches on real nodes, together with restores, deployments, the proxy and ACL changes."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import pytest
import redis

import typed_raft
from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import Nodes
from tests.typed_raft.objects.depot import Depot, NewDepot
from tests.typed_raft.objects.waiting import wait_until
from typed_raft import Lock, ObjectError
from typed_raft.command import main
from typed_raft.import_export.parts import ITEMS_MAX
from typed_raft.objects.caller.handles import MIGRATE
from typed_raft.testing import LocalProxy

pytestmark = pytest.mark.processes

HANG_S = 90
DAY_S = 86_400
ORDERS = ITEMS_MAX + 100
"""Enough orders that an import builds their keys under temporary names."""


def serving(directory, cls) -> tuple[str, ...]:
    """Return the options of a node that serves this class. A later call changes the code of restarted nodes."""
    (path := directory / "served.py").write_text(f"from {cls.__module__} import {cls.__name__}")
    return "--objects", str(path), "--script-time-limit", "30s"


def archive_a_mistake(store, address, directory) -> int:
    """Archive a depot before and after a mistake, and return the index of the state before it.

    In that state, timer 1 has run, 2 is cancelled, 3 is pending and 4 is due. Later, 4 runs, and 5 replaces 3.
    """
    depot = Depot.open(store, "main")
    with closing(ArchiverProcess(directory, address)) as archiver:
        archiver.start()
        archiver.wait_until_complete(0)
        depot.add(0, ORDERS)
        depot.remind_later([1], 0)
        wait_until(depot.reminded)
        depot.remind_later([2, 3], DAY_S)
        depot.cancel(2)
        before, _ = store.execute_command("CHANGES", "$")
        depot.remind_later([4], 0)
        _, ((index, *_), *_) = store.execute_command("CHANGES", before, "PREFIX", "object:")
        wait_until(lambda: 4 in depot.reminded())
        depot.cancel(3)
        depot.remind_later([5], DAY_S)
        depot.remove(ORDERS - 1)
        depot.add(ORDERS + 5, 1)
        archiver.wait_until_complete(int(1000 * time.time()) + 1)
    return index


def check_state_before_the_mistake(depot) -> None:
    assert wait_until(lambda: 4 in (reminded := depot.reminded()) and reminded) == {1: 1, 4: 1}
    assert [each.arguments for each in depot.list_timers()] == [{"number": 3}]
    assert depot.last(2 * ORDERS) == [*reversed(range(ORDERS))]
    assert [depot.cancel(number) for number in (1, 2, 3, 4)] == [False, False, True, False]


def test_undo_import_and_restore_bring_back_order_and_timers_and_watches_follow(tmp_path, capsys):
    archive, right, wrong = str(tmp_path / "archive"), [ORDERS - 1], [ORDERS + 5]
    with (
        Nodes(tmp_path, options=serving(tmp_path, Depot), size=1) as nodes,
        typed_raft.connect(nodes.addresses, failover_timeout_s=HANG_S) as store,
        LocalProxy(nodes.addresses, ("--timeout", f"{HANG_S}s")) as proxy,
        redis.Redis(proxy.host, proxy.port, socket_timeout=None, retry=None) as proxied,
        ThreadPoolExecutor() as threads,
    ):
        (node,), depot = nodes.all, Depot.open(store, "main")
        until = "--until", str(archive_a_mistake(store, node.name, tmp_path / "archive"))
        watches = [Depot.open(client, "main").last.watch(1) for client in (store, proxied)]
        assert [each.next(HANG_S) for each in watches] == [wrong, wrong]

        def changes_to(expected, action) -> None:
            waiting = [threads.submit(each.next, HANG_S) for each in watches]
            action()
            assert [each.result() for each in waiting] == [expected, expected]

        def run(*arguments) -> None:
            assert main([*map(str, arguments)]) == 0

        def restore() -> None:
            node.kill()
            node.directory.rename(tmp_path / "lost")
            run("restore", archive, node.directory, *until)
            nodes.elections.end()
            node.start()

        changes_to(right, lambda: run("import", archive, node.name, *until, "--replace"))
        assert "run at once even if they have run before: 1." in capsys.readouterr().out
        check_state_before_the_mistake(depot)
        for file in tmp_path / "keys.rdb", tmp_path / "keys.jsonl":
            run("export", archive, file, *until)
            changes_to([], store.flushall)
            changes_to(right, lambda file=file: run("import", file, proxy.address))
            check_state_before_the_mistake(depot)
        changes_to([], store.flushall)
        changes_to(right, restore)
        with typed_raft.connect(nodes.addresses, failover_timeout_s=HANG_S) as fresh:
            check_state_before_the_mistake(Depot.open(fresh, "main"))


def test_watches_run_their_queries_again_when_a_leader_with_other_code_takes_over(tmp_path):
    with (
        Nodes(tmp_path, options=serving(tmp_path, Depot), size=1) as nodes,
        typed_raft.connect(nodes.addresses, failover_timeout_s=HANG_S) as store,
    ):
        Depot.open(store, "main").add(7, 1)
        depot = NewDepot.open(store, "main")
        price, total = depot.price.watch(7), depot.total.watch()
        with pytest.raises(ObjectError, match="the leader's code is older"):  # it would reply in euros, not cents
            price.next(HANG_S)
        with pytest.raises(ObjectError, match="has no command, query or field 'total'"):
            total.next(HANG_S)
        with pytest.raises(TimeoutError):  # a loop that continues the watch must not spin
            total.next(0)
        serving(tmp_path, NewDepot)
        nodes.all[0].restart()
        assert (price.next(HANG_S), total.next(HANG_S)) == (700, 700)


def test_timers_run_once_and_values_convert_once_when_the_leader_dies_during_a_migration(tmp_path):
    count = 400
    numbers = range(0, count, 10)
    with (
        Nodes(tmp_path, options=serving(tmp_path, Depot)) as nodes,
        typed_raft.connect(nodes.addresses, failover_timeout_s=HANG_S) as store,
        ThreadPoolExecutor() as threads,
    ):
        Depot.open(store, "main").add(0, count)
        depot, old, (first, second) = NewDepot.open(store, "main"), nodes.leader(), nodes.followers()
        watching = threads.submit(read_through_refusals, depot.reminded.watch(), dict.fromkeys(numbers, 1))
        serving(tmp_path, NewDepot)
        first.restart()
        second.restart()
        nodes.transfer(first)
        for step in range(10):
            depot.remind_later([*numbers[step::10]], 0.3 * step)
        store.execute_command("OCALL", "object:Depot:main", MIGRATE)  # only the first batch
        migration = threads.submit(migrate_through_refusals, depot)
        first.kill()
        nodes.transfer(old)  # only briefly, because each failed attempt doubles a timer's delay
        wait_until(lambda: not depot.list_timers() or any(each.attempts for each in depot.list_timers()))
        nodes.transfer(second)
        migration.result()
        assert watching.result()
        assert (depot.total(), depot.migrate_object()) == (100 * sum(range(count)), 0)
        assert depot.last(2 * count) == [*reversed(range(count))]
        assert depot.list_timers() == depot.list_timers(failed=True) == []


def read_through_refusals(watch, expected) -> bool:
    """Read results until one is `expected`. Raises TimeoutError if the watch stops before that."""
    while True:
        with suppress(ObjectError):
            if watch.next(HANG_S) == expected:
                return True


def migrate_through_refusals(depot) -> None:
    def is_migrated() -> bool:
        with suppress(ObjectError):
            depot.migrate_object()
            return True
        return False

    wait_until(is_migrated)


def test_acl_changes_end_the_calls_watches_and_locks_of_one_user_of_the_proxy_only(tmp_path):
    with (
        Nodes(tmp_path, options=serving(tmp_path, Depot), size=1) as nodes,
        nodes.all[0].endpoint.connect(timeout_s=HANG_S) as admin,
        LocalProxy(nodes.addresses) as proxy,
        ThreadPoolExecutor() as threads,
    ):

        def log_in(user) -> redis.Redis:
            admin.execute_command("ACL", "SETUSER", user, "reset", "on", ">secret", "+@all", "~*")
            return typed_raft.connect(proxy.address, username=user, password="secret", failover_timeout_s=HANG_S)

        changes = (
            (("SETUSER", "ann", "resetkeys"), redis.exceptions.NoPermissionError),
            (("DELUSER", "ann"), redis.AuthenticationError),
        )
        with log_in("bob") as bob, Lock(bob, "lock:bob", ttl_s=HANG_S).acquire() as kept:
            bobs = Depot.open(bob, "main")
            for number, (change, error) in enumerate(changes):
                with log_in("ann") as ann:
                    lease, anns = Lock(ann, f"lock:{number}", ttl_s=3).acquire(), Depot.open(ann, "main")
                    anns.add(number, 1)
                    watches = anns.last.watch(1), bobs.last.watch(1)
                    assert [each.next(HANG_S) for each in watches] == [[number], [number]]
                    denied, allowed = (threads.submit(each.next, HANG_S) for each in watches)
                    admin.execute_command("ACL", *change)
                    bobs.add(100, 1)
                    assert (allowed.result(), type(denied.exception())) == ([100], error)
                    with pytest.raises(error):
                        anns.remove(100)
                    with Lock(bob, f"lock:{number}").acquire(HANG_S):
                        assert lease.is_lost
                    bobs.remove(100)
            assert not kept.is_lost
