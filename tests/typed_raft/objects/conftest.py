"""One real node that the tests of a module share."""

import pytest

import typed_raft
from tests.typed_raft.objects.classes import Bank, Lab, Shop
from typed_raft.testing import LocalCluster


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(1, objects=[Bank, Lab, Shop], options=["--script-time-limit", "30s"]) as running:
        yield running


@pytest.fixture
def store(cluster):
    with typed_raft.connect(cluster.addresses, decode_responses=True) as client:
        client.flushall()
        yield client
