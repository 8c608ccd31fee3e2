"""A command refused for its size changes nothing, and deleted data does not accumulate."""

from tests.kvstore.single_leader import Leader, call


def test_command_whose_notifications_exceed_the_size_limit_changes_nothing(monkeypatch) -> None:
    monkeypatch.setattr("kvstore.execution.overlay.PART_BYTES_MAX", 5_000)
    leader = Leader()
    leader.ask(call("CONFIG", "SET", "notify-keyspace-events", "KEA"))
    before, refused, count = leader.ask(call("SET", "a", "1"), call("SET", "k" * 3_000, "v"), call("DBSIZE"))
    assert "nothing was changed" in refused
    assert (before, count) == ("+OK\r\n", ":1\r\n")


def test_repeatedly_replaced_large_set_does_not_accumulate_on_disk(monkeypatch) -> None:
    monkeypatch.setattr("kvstore.keyspace.lazy_free.SORTED_AT_ONCE", 100)
    leader, disk = Leader(), {}
    leader.ask(call("SADD", "source", *map(str, range(3_000))))
    for _ in range(10):
        leader.ask(call("SUNIONSTORE", "copy", "source"))
        disk.update(leader.records.take_changes())
        assert sum(content is not None for content in disk.values()) < 3 * 3_000
