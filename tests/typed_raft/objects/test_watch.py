"""`query.watch`, in memory and on a node, for threads and asyncio."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal
from itertools import pairwise
from typing import Literal
from unittest.mock import patch

import pytest
import redis
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

import typed_raft
import typed_raft.asyncio
from tests.harness.nodes import until
from tests.sizes import sized
from tests.typed_raft.objects.classes import Bank, Lab
from typed_raft import ObjectError, Replicated, UnavailableError, command, query

HANG_S = 60


class Unreliable:
    """A client of a local object that calls `before` ahead of each command."""

    def __init__(self, local, before):
        self.memory, self.before = local._replicated_access.connection.store, before

    def execute_command(self, *words, **_):
        self.before()
        return self.memory.execute_command(*words)


@pytest.fixture(params=["local", pytest.param("node", marks=pytest.mark.processes)])
def bank(request):
    return Bank.local() if request.param == "local" else Bank.open(request.getfixturevalue("store"), "mäin")


def test_watch_yields_the_result_now_and_then_only_when_it_differs(bank):
    balances = bank.balance.watch("ann")
    assert next(balances) == 0
    bank.deposit("bob", 1)
    with pytest.raises(TimeoutError, match=r"Bank\.balance\.watch had no new result within 0\.01 s"):
        balances.next(timeout_s=0.01)
    bank.deposit("ann", 2)
    bank.deposit("ann", 3)
    assert balances.next(HANG_S) == 5
    bank.delete_object()
    assert balances.next(HANG_S) == 0
    balances.close()
    assert list(balances) == []


def test_waiting_thread_gets_a_later_change(bank):
    balances = bank.balance.watch(account="ann")
    assert next(balances) == 0
    with ThreadPoolExecutor(1) as thread:
        result = thread.submit(balances.next, HANG_S)
        bank.deposit("ann", 7)
        assert result.result() == 7


async def watch_with_tasks(bank):
    watches = [bank.balance.watch("ann") for _ in range(40)]  # more than the threads of the event loop's pool
    assert {await anext(each) for each in watches} == {0}
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(anext(watches[0]), 0.01)
    waiting = asyncio.gather(*map(anext, watches))
    await bank.deposit.aio("ann", 4)
    assert set(await asyncio.wait_for(waiting, HANG_S)) == {4}
    watches[0].close()
    assert [each async for each in watches[0]] == []


def test_tasks_watch_through_a_blocking_client_and_a_cancelled_wait_loses_nothing(bank):
    asyncio.run(watch_with_tasks(bank))


@pytest.mark.processes
def test_tasks_watch_through_an_asyncio_client(cluster, store):
    async def main():
        async with typed_raft.asyncio.connect(cluster.addresses) as client:
            await watch_with_tasks(bank := Bank.open(client, "main"))
            with pytest.raises(TypeError, match="async for"):
                next(bank.balance.watch("ann"))

    asyncio.run(main())
    assert store.hget("object:Bank:main/balances", "ann") == "4"


@pytest.mark.processes
def test_closing_the_client_ends_a_waiting_watch_silently(cluster, store, caplog):
    with ThreadPoolExecutor(1) as threads:
        with typed_raft.connect(cluster.addresses) as other:
            watch = Bank.open(other, "main").balance.watch("ann")
            next(watch)
            rest = threads.submit(list, watch)
            until(lambda: store.info("clients")["blocked_clients"], "the watch does not wait")
        assert rest.result(60) == []
    assert not caplog.text


@pytest.mark.processes
def test_query_runs_again_after_a_flush_but_not_for_other_objects_or_while_nothing_changes(store):
    bank = Bank.open(store, "main")
    bank.deposit("ann", 1)
    balances = bank.balance.watch("ann")
    assert next(balances) == 1
    Bank.open(store, "main2").deposit("ann", 5)
    with patch.object(store, "execute_command", wraps=store.execute_command) as sent, pytest.raises(TimeoutError):
        balances.next(0.2)
    assert [call.args[0] for call in sent.call_args_list] in (["CHANGES"] * count for count in (1, 2, 3))
    store.flushall()
    assert balances.next(HANG_S) == 0


@pytest.mark.processes
def test_user_without_the_right_to_the_change_feed_gets_that_error(cluster, store):
    store.acl_setuser("caller", True, nopass=True, commands=["+ocall_ro"], keys=["object:*"])
    host, port = cluster.addresses[0].split(":")
    client = redis.Redis(host, int(port), username="caller", password="any")
    with client, pytest.raises(redis.exceptions.NoPermissionError, match="changes"):
        next(Bank.open(client, "main").balance.watch("ann"))


def test_watch_raises_the_exception_of_its_query_once_and_can_be_continued():
    lab = Lab.local()
    first = lab.look.watch("result = self.ranks.peekitem(0)[1]")
    with pytest.raises(IndexError):
        next(first)
    lab.do("self.count += 1")
    with pytest.raises(TimeoutError):
        first.next(0)
    lab.do("self.ranks[5] = 50")
    assert first.next(0) == 50
    with pytest.raises(RuntimeError, match="raised StopIteration"):
        list(lab.look.watch("next(iter(()))"))


def test_equal_results_with_different_json_are_one_result():
    results = [{"a": 1, "b": 2}]

    class Source(Bank):
        @query
        def latest(self) -> dict[str, int]:
            return results[-1]

    latest = (source := Source.local()).latest.watch()
    next(latest).clear()
    results.append({"b": 2, "a": 1})
    source.deposit("ann")
    with pytest.raises(TimeoutError):
        latest.next(0)


@dataclass(order=True)
class Job:
    priority: int
    task: str = field(compare=False)


class Board(Replicated):
    job: Job | None = None
    price: Decimal = Decimal("1.0")

    @command
    def change(self, job: Job, price: Decimal) -> None:
        self.job, self.price = job, price

    @query
    def shown(self) -> tuple[Job | None, Decimal]:
        return self.job, self.price


def test_change_that_the_equality_of_the_result_ignores_is_a_new_result():
    shown = (board := Board.local()).shown.watch()
    for task, price in ("wash", "1.0"), ("dry", "1.0"), ("dry", "1.00"):
        board.change(Job(1, task), Decimal(price))
        job, seen = shown.next(0)
        assert (job.task, str(seen)) == (task, price)


def test_result_that_the_callers_class_cannot_read_does_not_hide_the_next_one():
    class Older(Replicated):
        @query
        def balance(self, account: str) -> Literal[0, 2]: ...

    bank = Bank.local()
    balances = Older.open(Unreliable(bank, lambda: None), "local").balance.watch("ann")
    assert next(balances) == 0
    bank.deposit("ann", 1)
    with pytest.raises(ObjectError, match="the result is 1, which the caller does not declare"):
        balances.next(0)
    bank.deposit("ann", 1)
    assert balances.next(0) == 2


def test_commands_wrong_arguments_and_watches_inside_a_method_are_refused_at_once():
    with pytest.raises(TypeError, match=r"Bank\.deposit is a command"):
        Bank.local().deposit.watch("ann")
    with pytest.raises(TypeError, match="account"):
        Bank.local().balance.watch(5)
    with pytest.raises(ObjectError, match="cannot run inside a method"):
        Lab.local().do("self.look.watch('')")


_FAULTS = [redis.ConnectionError(), UnavailableError("UNAVAILABLE"), *map(redis.ResponseError, ("RESYNC", "UNKNOWN"))]


@pytest.mark.sweep
@settings(max_examples=sized(500), deadline=None, suppress_health_check=list(HealthCheck))
@given(st.lists(st.tuples(st.lists(st.integers(-1, 2), max_size=2), st.none() | st.sampled_from(_FAULTS))))
def test_watch_yields_only_true_results_in_order_and_the_last_whatever_happens_between_its_requests(events):
    def interfere():
        amounts, fault = events.pop(0) if events else ((), None)
        for amount in amounts:
            bank.deposit("ann", amount)
            history.append(bank.balance("ann"))
        if fault:
            raise fault

    bank, history, seen = Bank.local(), [0], []
    balances = Bank.open(Unreliable(bank, interfere), "local").balance.watch("ann")
    with patch("time.sleep"):
        while True:
            is_quiet = not events
            try:
                seen.append(balances.next(0))
            except TimeoutError:
                if is_quiet:
                    break
    remaining = iter(history)
    assert all(each in remaining for each in seen)
    assert seen[-1] == history[-1]
    assert all(before != after for before, after in pairwise(seen))


def test_watch_of_a_query_that_reads_the_clock_notices_that_time_has_passed():
    class Auction(Replicated):
        @query
        def year(self) -> int:
            return self.cluster_time.year

    watch = (auction := Auction.local(now=datetime(2030, 12, 31, tzinfo=UTC))).year.watch()
    assert next(watch) == 2030
    auction.advance_time(86_400)
    assert watch.next(timeout_s=60) == 2031
