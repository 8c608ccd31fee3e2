"""Fixtures of the client's tests."""

import pytest

import typed_raft
import typed_raft.asyncio
from tests.typed_raft.client.scripted import Stage
from tests.typed_raft.client.virtual import Server


@pytest.fixture
def server():
    return Server()


@pytest.fixture(params=[typed_raft, typed_raft.asyncio], ids=["threads", "asyncio"])
def stage(request):
    stage = Stage(request.param)
    yield stage
    for store in stage.stores:
        stage(store.connection_pool.disconnect())
    stage.runner.close()
    for node in stage.nodes:
        node.shutdown()
        node.server_close()
