"""Concurrent calls of replicated objects share a connection and a session, and each still executes once."""

import asyncio
import multiprocessing
import queue
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import typed_raft
import typed_raft.asyncio
from client_failover import link as node_link
from client_failover.requests import Attempts
from client_failover.sharing.shared import Handback
from tests.harness.bank import Bank, OverdrawnError
from tests.typed_raft.client.faulty_link import Link, close, open_sessions
from tests.typed_raft.client.scripted import CLOSE
from typed_raft import UnavailableError, UnknownOutcomeError
from typed_raft.client import pools, sharing
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

PASSWORD = "pässword"
CALLERS = 16


@pytest.fixture(scope="module")
def node():
    with LocalCluster(1, objects=[Bank], password=PASSWORD) as cluster:
        yield cluster.nodes[0]


@pytest.fixture
def plain(node):
    with redis.Redis(node.host, node.port, password=PASSWORD, socket_timeout=60) as plain:
        plain.flushall()
        Bank.open(plain, "main").deposit("a", 10**6)
        yield plain


@pytest.fixture
def link(node, plain):
    with Link(node) as link:
        yield link
        link.thawed.set()
        link.shutdown()


@pytest.fixture
def always(monkeypatch):
    """Let even a single call share."""
    monkeypatch.setattr(sharing, "ALONE_MAX", 0)


def connect(stage, addresses, **options):
    stage.stores.append(stage.module.connect(addresses, **{"password": PASSWORD, "failover_timeout_s": 60, **options}))
    return stage.stores[-1]


def transfer_all(stage, store, amounts, on_result=lambda _: None) -> list:
    """Return the result or exception of a transfer of each amount, made by `CALLERS` threads or tasks."""
    bank = Bank.open(store, "main")

    async def run() -> list:
        turns, loop = asyncio.Semaphore(CALLERS), asyncio.get_running_loop()

        async def transfer(amount: int) -> int:
            async with turns:
                if stage.module is typed_raft:
                    result = await loop.run_in_executor(threads, bank.transfer, "a", "b", amount)
                else:
                    result = await bank.transfer.aio("a", "b", amount)
            on_result(result)
            return result

        return await asyncio.gather(*map(transfer, amounts), return_exceptions=True)

    with ThreadPoolExecutor(CALLERS) as threads:
        return stage(run())


def test_calls_share_runs_and_each_gets_its_own_outcome_although_replies_are_lost(stage, link, plain, always):
    def lose_a_reply(number: int) -> None:
        if number % 50 == 1:
            link.loses_reply_to = b"OCALL"

    amounts = [10**7 if n % 5 == 0 else n for n in range(300)]
    results = transfer_all(stage, connect(stage, link.address), amounts, lose_a_reply)
    assert [type(each) for each in results] == [OverdrawnError if each == 10**7 else int for each in amounts]
    assert sorted(each for each in results if isinstance(each, int)) == list(range(1, 241))
    assert Bank.open(plain, "main").balances["b"] == sum(each for each in amounts if each < 10**7)
    assert b"RESULT" in link.sent
    assert link.sent.count(b"RUN") < len(amounts)
    assert len(link.sessions) < CALLERS


def test_only_calls_beside_several_others_share(stage, link):
    store = connect(stage, link.address)
    assert transfer_all(stage, store, [1] * sharing.ALONE_MAX)
    assert b"typed-raft-shared" not in link.sent
    assert sorted(transfer_all(stage, store, [1] * 200))[-1] == 200 + sharing.ALONE_MAX
    assert b"typed-raft-shared" in link.sent


def test_closing_the_client_frees_the_shared_session_and_ends_the_thread(stage, link, plain, always):
    before, store = set(threading.enumerate()), connect(stage, link.address)
    assert transfer_all(stage, store, [1]) == [1]
    threads = [each for each in set(threading.enumerate()) - before if each.name == "typed-raft calls"]
    assert (open_sessions(link, plain), len(threads)) == (1, stage.module is typed_raft)
    close(stage, store)
    for thread in threads:
        thread.join(60)
        assert not thread.is_alive()
    assert transfer_all(stage, store, [1]) == [2]
    close(stage, store)
    assert open_sessions(link, plain) == 0


def test_shared_calls_have_the_user_and_the_database_of_the_client(stage, link, plain, always):
    plain.execute_command("ACL", "SETUSER", "teller", "on", ">secret", "~*", "+@all")
    store = connect(stage, link.address, username="teller", password="secret", db=3)
    assert transfer_all(stage, store, [0]) == [1]
    assert Bank.open(plain, "main").transfers == 0
    assert ("teller", "3") in {(each["user"], each["db"]) for each in plain.client_list() if "shared" in each["name"]}
    plain.execute_command("ACL", "SETUSER", "teller", "-ocall")
    assert {type(each) for each in transfer_all(stage, store, [0] * 5)} == {redis.exceptions.NoPermissionError}


def test_call_whose_shared_login_is_refused_gets_the_error_of_its_own_connection(stage, link, always):
    (error,) = transfer_all(stage, connect(stage, link.address, password="wrong"), [1])
    assert isinstance(error, redis.AuthenticationError)


def test_client_with_a_credential_provider_does_not_share(stage, link, always):
    provider = redis.UsernamePasswordCredentialProvider("default", PASSWORD)
    assert transfer_all(stage, connect(stage, link.address, password=None, credential_provider=provider), [1]) == [1]
    assert b"typed-raft-shared" not in link.sent


def test_cancelled_call_is_not_sent_later_and_does_not_disturb_the_others(link, plain, always):
    async def run() -> None:
        async with typed_raft.asyncio.connect(link.address, password=PASSWORD, failover_timeout_s=60) as store:
            transfer = Bank.open(store, "main").transfer.aio
            link.freezes_after = b"ATTACH"
            cancelled, kept = (asyncio.ensure_future(transfer("a", target, 1)) for target in "bc")
            assert await asyncio.to_thread(link.frozen.wait, 60)
            cancelled.cancel()
            await asyncio.wait([cancelled])
            link.thawed.set()
            assert await kept == 1

    asyncio.run(run())
    assert dict(Bank.open(plain, "main").balances) == {"a": 10**6 - 1, "c": 1}


def test_closing_the_client_ends_a_shared_call_with_an_unknown_outcome(node, always):
    with typed_raft.connect(node.address, password=PASSWORD, failover_timeout_s=60) as store:
        transfer, added = Bank.open(store, "main").transfer, threading.Event()
        with ThreadPoolExecutor(1) as threads, pytest.MonkeyPatch.context() as patch:
            patch.setattr(pools.Pool, "_send", lambda _: added.set())
            call = threads.submit(transfer, "a", "b", 0)
            assert added.wait(60)
            store.close()
            assert isinstance(call.exception(60), UnknownOutcomeError)


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_forked_child_has_its_own_shared_session(stage, link, plain, always):
    store = connect(stage, link.address)
    assert transfer_all(stage, store, [1]) == [1]

    def child() -> None:
        inherited, stage.runner = stage.runner, asyncio.Runner()
        assert sorted(transfer_all(stage, store, [1] * 20)) == list(range(2, 22)), inherited
        close(stage, store)

    (process := multiprocessing.get_context("fork").Process(target=child)).start()
    process.join(60)
    assert process.exitcode == 0
    assert transfer_all(stage, store, [1]) == [22]
    assert open_sessions(link, plain) == 1


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
@pytest.mark.parametrize("stage", [typed_raft.asyncio], ids=["asyncio"], indirect=True)
def test_forked_child_that_keeps_the_event_loop_has_its_own_shared_session(stage, link, plain, always):
    store = connect(stage, link.address)
    assert transfer_all(stage, store, [1]) == [1]

    def child() -> None:
        assert transfer_all(stage, store, [1]) == [2]

    (process := multiprocessing.get_context("fork").Process(target=child)).start()
    process.join(60)
    assert (process.exitcode, len(link.sessions)) == (0, 2)
    assert transfer_all(stage, store, [1]) == [3]
    assert (len(link.sessions), link.sent.count(b"ATTACH")) == (2, 2)


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
@pytest.mark.parametrize("stage", [typed_raft.asyncio], ids=["asyncio"], indirect=True)
def test_timer_that_a_forked_child_inherits_does_not_write_to_the_connection_of_its_parent(stage, link, always):
    store = connect(stage, link.address)
    assert transfer_all(stage, store, [1]) == [1]
    (member,) = store.connection_pool.calls._pools._pools["objects"]._members
    (
        process := multiprocessing.get_context("fork").Process(target=member.driver.send, args=(b"ECHO child\r\n",))
    ).start()
    process.join(60)
    assert (process.exitcode, transfer_all(stage, store, [1])) == (0, [2])
    assert b"child" not in link.sent


@pytest.mark.parametrize("stage", [typed_raft], ids=["threads"], indirect=True)
@pytest.mark.parametrize(("module", "name"), [(socket, "socket"), (queue, "SimpleQueue")])
def test_threads_do_not_share_after_gevent_has_patched_anything_but_threads(
    stage, link, always, monkeypatch, module, name
):
    monkeypatch.setattr(module, name, type(name, (getattr(module, name),), {"__module__": "gevent"}))
    assert transfer_all(stage, connect(stage, link.address), [1]) == [1]
    assert b"typed-raft-shared" not in link.sent


def test_shared_call_waits_for_a_server_without_notices_as_long_as_any_other_request(stage, always, monkeypatch):
    limits, next_frame = [], node_link.Link.next_frame

    def noting(self, silence_s, *arguments, **options):
        limits.append(silence_s)
        return next_frame(self, silence_s, *arguments, **options)

    monkeypatch.setattr(node_link.Link, "next_frame", noting)
    store = stage.connect({"OCALL": b"$1\r\n7\r\n"}, timeout_s=77, failover_timeout_s=60)
    assert (transfer_all(stage, store, [1]), limits[-1]) == ([7], 77)


def test_shared_call_that_two_nodes_have_failed_with_is_not_sent_again_and_says_why(stage, link, always, monkeypatch):
    def hand_back(_pool, share, _now, **_) -> None:
        share.hand_back(Handback(attempts=Attempts(breaks=2, suspected={"first", "second"})))
        share.wake()

    monkeypatch.setattr(pools.Pool, "add", hand_back)
    (error,) = transfer_all(stage, connect(stage, link.address), [1])
    assert isinstance(error, UnavailableError)
    assert "nodes failed each time" in str(error)
    assert b"OCALL" not in link.sent


def test_shared_call_that_began_before_a_restore_does_not_execute_in_the_restored_cluster(stage, always):
    store = stage.connect({"SESSION CLUSTER": b"$1\r\na\r\n", "OCALL": b"$1\r\n7\r\n"}, failover_timeout_s=60)
    assert stage(store.set("seen", 1))
    stage(store.connection_pool.disconnect())
    stage.nodes[0].replies["SESSION CLUSTER"] = b"$3\r\nb a\r\n"
    (error,) = transfer_all(stage, store, [1])
    assert isinstance(error, UnavailableError)
    assert ("was replaced" in str(error), stage.counts("OCALL")) == (True, [0])
    assert transfer_all(stage, store, [1]) == [7]


def test_calls_share_again_after_a_restore(stage, always):
    store = stage.connect({"SESSION CLUSTER": b"$1\r\na\r\n", "OCALL": b"$1\r\n7\r\n"}, failover_timeout_s=60)
    assert transfer_all(stage, store, [1]) == [7]
    (node,) = stage.nodes
    node.replies |= {"SESSION CLUSTER": b"$3\r\nb a\r\n", "OCALL": CLOSE}
    assert "was replaced" in str(*transfer_all(stage, store, [1]))
    node.replies["OCALL"] = b"$1\r\n8\r\n"
    assert transfer_all(stage, store, [1]) == [8]
    assert not store.connection_pool._available_connections


def test_calls_survive_a_failover_and_tell_their_outcome_in_an_outage(stage):
    with LocalCluster(objects=[Bank], password=PASSWORD) as cluster:
        leader = cluster.leader()
        addresses = [leader.address, *cluster.addresses]
        store = connect(stage, addresses)
        stage(store.hset("object:Bank:main/balances", "a", 10**6))
        results = transfer_all(stage, store, [1] * 200, lambda number: number == 50 and leader.kill())
        assert sorted(results) == list(range(1, 201))

        impatient, second = connect(stage, addresses, failover_timeout_s=1), cluster.leader()
        results = transfer_all(stage, impatient, [1] * 3 * CALLERS, lambda number: number == 210 and second.kill())
        second.restart()
        cluster.wait_until_serving()
        done, unknown, unavailable = (
            sum(isinstance(each, kind) for each in results) for kind in (int, UnknownOutcomeError, UnavailableError)
        )
        assert done + unknown + unavailable == len(results)
        assert unavailable
        assert done <= int(stage(store.hget("object:Bank:main/balances", "b"))) - 200 <= done + unknown
        close(stage, store)
        close(stage, impatient)


@pytest.mark.parametrize("is_handed_back", [False, True])
def test_tracing_wrapper_sees_each_call_once_with_its_outcome(stage, link, always, monkeypatch, is_handed_back):
    blocking, awaitable, begun, replies = redis.Redis.execute_command, redis.asyncio.Redis.execute_command, [], []

    def traced(*words, **options):
        begun.append(words[1])
        replies.append(reply := blocking(*words, **options))
        return reply

    async def traced_task(*words, **options):
        begun.append(words[1])
        replies.append(reply := await awaitable(*words, **options))
        return reply

    monkeypatch.setattr(redis.Redis, "execute_command", traced)
    monkeypatch.setattr(redis.asyncio.Redis, "execute_command", traced_task)
    if is_handed_back:
        monkeypatch.setattr(pools.Pool, "admits", lambda *_: False)
    transfer_all(stage, connect(stage, link.address), [1, 10**7] * 25)
    assert (begun, sorted(map(int, replies))) == (["OCALL"] * 50, list(range(1, 26)))
    assert (b"typed-raft-shared" in link.sent) != is_handed_back


@pytest.mark.skipif(redis.VERSION < (7, 2), reason="this version of redis-py has no metrics")
def test_calls_pass_through_redis_py_only_while_it_is_observed(monkeypatch):
    assert not any(map(sharing.is_observed, (redis.Redis, redis.asyncio.Redis)))
    metrics = pytest.importorskip("redis.observability.providers").get_observability_instance()
    monkeypatch.setattr(metrics, "is_enabled", lambda: True)
    assert sharing.is_observed(redis.Redis)
