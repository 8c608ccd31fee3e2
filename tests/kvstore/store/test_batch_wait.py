"""The wait before a batch, in which the clients that were just answered can send their next requests."""

from messages.ids import Instant
from protocol.batch_wait import CLIENTS_ENOUGH, SKIPPED_MAX, BatchWait
from tests.kvstore.single_leader import Leader, call

BASE_S = 0.001
WRITE = call("SET", "a", "1")


def writes_per_entry(leader: Leader) -> list[int]:
    leader.commit()
    return [len(entry.batch.answers) for entry in leader.entries]


def leader_with_one_answered_and_one_waiting() -> Leader:
    leader = Leader(batch_wait_s=BASE_S)
    leader.take(WRITE, connection=1)
    leader.take(WRITE, connection=2)
    assert writes_per_entry(leader) == [1]
    return leader


def test_single_client_never_waits_for_a_batch_even_on_new_connections() -> None:
    leader = Leader(batch_wait_s=BASE_S)
    for count, connection in enumerate((1, 1, 2, 3), 1):
        leader.take(WRITE, connection=connection)
        assert writes_per_entry(leader) == [1] * count
    assert leader.alarms == []


def test_client_that_was_just_answered_joins_the_leaders_next_write_batch() -> None:
    leader = leader_with_one_answered_and_one_waiting()
    leader.take(WRITE, connection=1)
    assert writes_per_entry(leader) == [1, 2]


def test_leader_stops_waiting_to_fill_a_write_batch_when_the_client_returns_with_a_read() -> None:
    leader = leader_with_one_answered_and_one_waiting()
    leader.take(call("GET", "a"), connection=1)
    assert writes_per_entry(leader) == [1, 1]


def test_leader_starts_a_write_batch_without_a_client_that_does_not_return() -> None:
    leader = leader_with_one_answered_and_one_waiting()
    leader.ring()
    assert writes_per_entry(leader) == [1, 1]


def test_leader_does_not_wait_to_fill_a_write_batch_that_is_already_large() -> None:
    wait = BatchWait(BASE_S)
    wait.begin(answered=10, waiting=CLIENTS_ENOUGH)
    assert not wait.is_on


def waits_of(wait: BatchWait, batches: int, *, clients_return: bool) -> int:
    """Return how many of the batches wait."""
    waits = 0
    for second in range(batches):
        wait.begin(answered=2, waiting=2)
        waits += wait.is_on
        wait.update(Instant(second), arrived=2 if clients_return else 0)
        wait.update(Instant(second + 0.5))
    return waits


def test_leader_rarely_waits_to_fill_a_batch_while_clients_do_not_return_and_resumes_when_they_do() -> None:
    wait = BatchWait(BASE_S)
    assert waits_of(wait, 1000, clients_return=False) <= 10
    assert waits_of(wait, 1000, clients_return=True) >= 1000 - SKIPPED_MAX
