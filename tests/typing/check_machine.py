"""Uses of a state machine that mypy must accept, and errors that it must find. Never run: only mypy reads it."""

from dataclasses import dataclass
from typing import assert_type

from typed_raft.testing import VirtualCluster, explore


@dataclass
class Count:
    value: int = 0


@dataclass(frozen=True)
class Add:
    def apply(self, count: Count) -> int:
        return count.value


@dataclass(frozen=True)
class Show:
    def query(self, count: Count) -> str:
        return str(count.value)


@dataclass(frozen=True)
class Foreign:
    def apply(self, texts: list[str]) -> None:
        texts.clear()


def with_a_machine() -> None:
    with VirtualCluster(Count) as cluster:
        assert_type(cluster.submit(Add()), int)
        assert_type(cluster.send(Show()).result(), str)
        assert_type(cluster.state("0000"), Count)
        cluster.submit(Foreign())  # type: ignore[arg-type]  # it takes another state
        cluster.put("key", "value")  # type: ignore[misc]  # only the map has it
    explore(Count, lambda random: Add() if random.getrandbits(1) else Show())
    found = explore(
        Count, lambda _, count: Add() if count.value else Show(), invariants=[lambda count: count.value < 9]
    )
    assert_type(found.requests["Add"].succeeded, int)
    explore(Count, lambda _: Add(), invariants=[len])  # type: ignore[list-item]  # it is no test of this state


def with_the_map() -> None:
    with VirtualCluster() as cluster:
        assert_type(cluster.get("key"), str)
        assert_type(cluster.state("0000"), dict[str, str])
        cluster.submit(Add())  # type: ignore[arg-type]  # the map has no commands
