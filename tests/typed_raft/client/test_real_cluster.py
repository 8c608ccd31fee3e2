"""The client against real nodes, as a restricted user, while the node that it uses is killed."""

import asyncio
import re
import threading

import pytest

import typed_raft
import typed_raft.asyncio
from tests.documents import DOCS
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

USER = {"username": "app", "password": "app-password"}
TTL_S = 600


@pytest.fixture(scope="module")
def shared():
    with LocalCluster(password="admin-password") as cluster:
        with typed_raft.connect(cluster.addresses, password=cluster.password) as store:
            rules = "on >app-password ~app:* &news +@connection +@scripting +@read +@write +@pubsub"
            store.execute_command("ACL", "SETUSER", "app", *rules.split())
        yield cluster


@pytest.fixture
def cluster(shared):
    for node in shared.nodes:
        if node.pid is None:
            node.restart()
    shared.wait_until_serving()
    return shared


def test_election_watch_and_subscriber_survive_the_loss_of_their_node(cluster):
    leader, stop = cluster.leader(), threading.Event()
    with typed_raft.connect([leader.address, *cluster.addresses], decode_responses=True, **USER) as store:
        first, second = (typed_raft.Election(store, "app:election", ttl_s=TTL_S) for _ in range(2))
        leaders, updates = first.observe(), typed_raft.watch(store, b"app:data:", stop=stop)
        subscriber = store.pubsub()
        subscriber.subscribe("news")
        assert subscriber.get_message(timeout=60)["type"] == "subscribe"
        assert next(leaders) is None
        assert next(updates).state == {}
        lease = first.campaign("first")
        assert next(leaders) == (lease.token, "first")
        store.set("app:data:a", b"\xff")
        waiter = threading.Thread(target=second.campaign, args=("second",), daemon=True)
        waiter.start()

        leader.kill()
        cluster.wait_until_serving()
        assert not lease.is_lost
        first.resign()
        waiter.join(60)
        assert lease.wait_lost(0)
        assert next(leaders) == second.leader()
        assert second.leader().value == "second"
        assert second.leader().token > lease.token
        second.resign()
        update = next(updates)
        assert [(change.key, change.value) for change in update.changes] == [(b"app:data:a", b"\xff")]
        stop.set()
        assert next(updates, None) is None
        store.publish("news", "sent before the subscriber has moved")
        assert subscriber.get_message(timeout=60)["data"] == "sent before the subscriber has moved"
        subscriber.close()


def test_asyncio_tasks_share_a_lock_and_a_cancelled_one_leaves_the_queue(cluster):
    async def main():
        async with typed_raft.asyncio.connect(cluster.addresses, protocol=3, **USER) as store:
            lock, tokens = typed_raft.asyncio.Lock(store, "app:lock", ttl_s=TTL_S), []

            async def work():
                async with lock as lease:
                    tokens.append(lease.token)

            async with lock:
                with pytest.raises(RuntimeError, match="not reentrant"):
                    await work()
                cancelled, *others = (asyncio.create_task(work()) for _ in range(4))
                while await store.zcard("app:lock:queue") < 5:
                    pass
                cluster.nodes[0].kill()
                cancelled.cancel()
            await asyncio.gather(*others)
            assert len(tokens) == 3
            assert tokens == sorted(set(tokens))
            election = typed_raft.asyncio.Election(store, "app:lock", ttl_s=TTL_S)
            async with await election.campaign("me", timeout_s=60) as lease:
                assert await anext(election.observe()) == await election.leader() == (lease.token, "me")

    asyncio.run(asyncio.wait_for(main(), 120))


def test_client_example_in_the_manual_runs(cluster, capsys):
    code = re.search(r"```python\n(.*?)```", (DOCS / "python.md").read_text("utf-8"), re.DOTALL)[1]
    code = re.sub(r"connect\(\[.*\]", f"connect({cluster.addresses}, password={cluster.password!r}", code)
    exec(f"{code}    break\nstore.close()", {})
    assert re.fullmatch(r"{'config:report': '\d{16}'}\n", capsys.readouterr().out)
