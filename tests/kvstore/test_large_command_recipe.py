"""The recipe for large commands in `docs/clients.md`. Other clients wait for one log entry, and for its work."""

import redis

from tests.documents import defined_in
from tests.kvstore.single_leader import Leader, call
from util.work import WORK


class Store(redis.Redis):
    """A client of a leader without a network. After each command, another client counts the members of `users`."""

    def __init__(self) -> None:
        super().__init__()
        self.leader, self.units, self.seen = Leader(), [], []

    def execute_command(self, *words, **_):
        before = WORK.units
        (reply,) = self.leader.ask(call(*words))
        assert not reply.startswith("-")
        self.units.append(WORK.units - before)
        self.seen += self.leader.ask(call("SCARD", "users"))

    @property
    def largest_step(self) -> tuple[int, int]:
        """The most work of one command, and the most changes in one log entry."""
        return max(self.units), max(len(entry.batch.changes) for entry in self.leader.entries)


def names(count: int, prefix: str = "user") -> list[str]:
    return [f"{prefix}:{number}" for number in range(count)]


def test_no_step_of_the_recipe_is_larger_than_writing_1000_members() -> None:
    small, sliced, whole = Store(), Store(), Store()
    small.sadd("users", *names(1000))
    whole.sadd("users", *names(20_000))
    for prefix in ("gone", "user"):
        defined_in("clients.md", "replace_set")(sliced, "users", names(20_000, prefix))
    for of_small, of_sliced, of_whole in zip(small.largest_step, sliced.largest_step, whole.largest_step, strict=True):
        assert of_sliced < 1.5 * of_small
        assert of_whole > 15 * of_small


def test_readers_see_the_old_set_until_the_recipe_has_written_all_of_the_new_one() -> None:
    store = Store()
    store.sadd("users", "old")
    defined_in("clients.md", "replace_set")(store, "users", names(2500))
    assert store.seen == [":1\r\n"] * 4 + [":2500\r\n"]
    assert store.leader.ask(call("SISMEMBER", "users", "old"), call("DBSIZE")) == [":0\r\n", ":1\r\n"]
