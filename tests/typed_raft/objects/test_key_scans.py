"""After a Map's key type has changed, its keys are checked once for each version of its hash."""

from enum import StrEnum

import pytest

from tests.kvstore.single_leader import call
from tests.typed_raft.objects.in_process import ClockedStore
from typed_raft import Map, ObjectError, Replicated, command, query
from typed_raft.objects.values.codec import KeyCodec

KEY = "object:Shelf:main"
SIZE = 1200
"""More entries than fit on a page."""


def shelf_of(colors):
    color = StrEnum("Color", colors)

    class Shelf(Replicated):
        rows: Map[tuple[color, int], int]

        @command
        def fill(self) -> None:
            self.rows.update({(color.RED, number): number for number in range(SIZE)})

        @command
        def paint(self, number: int, before: str, after: str) -> None:
            self.rows[color[after], number] = self.rows.pop((color[before], number))

        @command
        def remove(self, number: int) -> None:
            self.rows.pop((color.RED, number), None)

        @query
        def has(self, name: str, number: int) -> bool:
            return (color[name], number) in self.rows

    return Shelf


class Store(ClockedStore):
    """A store whose leader has the older or the newer class, as in a rolling restart."""

    def __init__(self):
        self._classes = {"old": shelf_of("RED GREY"), "new": shelf_of("RED GRAY")}
        super().__init__()
        self.led_by("old").fill()

    def led_by(self, version):
        self.host.classes["Shelf"] = cls = self._classes[version]
        return cls.open(self, "main")


def test_keys_are_read_once_by_queries_and_commands(monkeypatch):
    shelf, checked = Store().led_by("new"), []
    monkeypatch.setattr(KeyCodec, "is_reachable", lambda _, name: not checked.append(name))
    assert (shelf.has("RED", 7), shelf.has("GRAY", 7)) == (True, False)
    for number in SIZE, 7, 8:  # the first writes nothing
        shelf.remove(number)
    assert (shelf.has("RED", 7), len(checked)) == (False, SIZE)


def test_query_notices_any_key_that_the_older_class_has_put_in_the_place_of_another():
    store = Store()
    for number in range(0, SIZE, 40):
        assert not store.led_by("new").has("GRAY", number)
        store.led_by("old").paint(number, "RED", "GREY")
        with pytest.raises(ObjectError, match="keys of a former type"):
            store.led_by("new").has("GRAY", number)
        store.led_by("old").paint(number, "GREY", "RED")


def test_query_notices_a_second_change_in_the_same_log_entry():
    store = Store()
    store.led_by("new")
    writes = (call("HSET", f"{KEY}/rows", f'["{color}",0]', "1") for color in ("red", "grey"))
    has = call("OCALL_RO", KEY, "has", '["GRAY",0]')
    store.leader.take(next(writes), has, next(writes), has)
    store.leader.commit()
    _, first, _, second = (reply for message in store.leader.wire.take() for _, reply in message.answers)
    assert "false" in first
    assert "keys of a former type" in second
    assert sum(bool(each.batch.changes) for each in store.leader.entries[1:]) == 1
