"""An object that was stored in the middle of its migrations opens, whole, in every later release."""

import json
import tarfile
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic

from typed_raft import Convert, Map, Remove, Rename, Replicated, SortedMap, ToMap


@dataclass
class Cash:
    given: int


class Card(pydantic.BaseModel):
    number: str
    holder: str = ""


@dataclass
class Order:
    cents: int
    due: datetime
    payment: Cash | Card


def to_cents(total: Decimal) -> int:
    return int(100 * total)


MIGRATIONS = [
    Rename("sales", "orders"),
    Convert("orders.*.total", to_cents),
    Rename("orders.*.total", "cents"),
    Remove("note"),
    ToMap("stock"),
]


class Shop(Replicated, migrations=MIGRATIONS):
    orders: Map[int, Order]
    stock: Map[str, int]
    note: int = 0


def test_partly_migrated_object_reads_the_same_before_and_after_the_rest_of_its_migration():
    shop, due = Shop.local(), datetime(2027, 10, 31, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
    with tarfile.open(Path(__file__).with_name("objects_1.tar.xz")) as archive:
        shop._replicated_access.connection.store.hashes.update(json.load(archive.extractfile("hashes.json")))
    for outdated in True, False:
        assert repr(sorted(shop.orders.items())) == repr(
            [(1, Order(150, due, Cash(2))), (2, Order(250, due, Card(number="4")))]
        )
        assert (shop.stock, shop.note) == ({str(number): number for number in range(1100)}, 7)
        assert bool(shop.migrate_object()) == outdated


class Agenda(Replicated):
    events: SortedMap[tuple[datetime, Decimal, str], int]
    others: SortedMap[tuple[float, bytes, UUID, date, time, timedelta], int]


def test_stored_indexes_of_sorted_maps_are_those_that_this_release_builds():
    agenda = Agenda.local()
    hashes = agenda._replicated_access.connection.store.hashes
    with tarfile.open(Path(__file__).with_name("cluster_14.tar.xz")) as archive:
        for _, key, value, *_ in json.load(archive.extractfile("values.json")):
            hashes[key.partition("/")[2]] = dict(value)
    assert list(agenda.events.values()) == list(agenda.others.values()) == [0, 1, 2]
    stored = {field: set(hashes.pop(field)) for field in ("events/$order", "others/$order")}
    agenda.migrate_object()
    assert {field: set(hashes[field]) for field in stored} == stored


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


class Vault(Replicated):
    logins: Map[str, Login]
    token: pydantic.SecretStr | None = None


def test_stored_secrets_are_read():
    vault = Vault.local()
    with tarfile.open(Path(__file__).with_name("secrets_1.tar.xz")) as archive:
        vault._replicated_access.connection.store.hashes.update(json.load(archive.extractfile("hashes.json")))
    assert [each.get_secret_value() for each in (vault.logins["ann"].password, vault.token)] == ['"größe"', "token"]
