"""Objects and the client in an application's tests that use freezegun."""

import subprocess
import sys
from contextlib import nullcontext
from datetime import date, datetime
from types import ModuleType

import pytest
from freezegun import freeze_time

from protocol.objects import pause_key
from tests.layout import ROOT
from tests.typed_raft.objects.in_process import ClockedStore
from typed_raft import connect
from typed_raft.launcher.ports import reserved_ports
from typed_raft.objects.values.codec import Codec
from typed_raft.testing import LocalCluster
from util.installation import child_environment

APPLICATION = """
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from typing import Annotated
from zoneinfo import ZoneInfo
import msgspec, pydantic
from typed_raft import Map, Replicated, SortedMap, command

@dataclass
class Stay:
    day: date

@dataclass
class Visit:
    at: datetime

class Ticket(pydantic.BaseModel):
    at: pydantic.AwareDatetime

class Diary(Replicated):
    times: SortedMap[datetime, list[Visit]]
    days: Map[date, dict[date, Stay | None]]
    last: tuple[Annotated[datetime, msgspec.Meta(tz=True)], time, Ticket] | None = None

    @command
    def note(self, at: datetime, day: date) -> datetime:
        self.times[at], self.days[day] = [Visit(at)], {day: Stay(day)}
        self.last = at, at.timetz(), Ticket(at=at)
        self.call_at(datetime(2100, 1, 1, tzinfo=UTC), self.fail, at)
        return at + timedelta(1)

    @command
    def fail(self, at: datetime) -> None:
        raise ValueError(at, date(2026, 1, 1))

def use(diary):
    for zone in UTC, ZoneInfo("Europe/Berlin"):
        at, day = datetime(2026, 10, 25, 2, 30, 0, 7, zone, fold=1), date(2026, 3, 1)
        assert diary.note(at, day) == at + timedelta(1)
        (visit,) = diary.times[at]
        assert (visit.at, visit.at.tzinfo, visit.at.utcoffset()) == (at, zone, at.utcoffset())
        assert (dict(diary.days), diary.last[2].at) == ({day: {day: Stay(day)}}, at)
        try:
            diary.fail(at)
        except ValueError as error:
            arguments = error.args
        assert arguments == (at, date(2026, 1, 1))
    assert {each.due.year for each in diary.list_timers()} == {2100}
"""


def python(code: str) -> str:
    options = {"cwd": ROOT / "examples", "env": child_environment(), "stdout": subprocess.PIPE, "text": True}
    return subprocess.run([sys.executable, "-c", code], timeout=120, check=True, **options).stdout


@pytest.mark.parametrize("ignore", [[], ["typed_raft"]])
@pytest.mark.parametrize("header", ["", "from __future__ import annotations"])
@pytest.mark.parametrize("frozen_steps", ["use", "open", "open use", "import open use"])
def test_object_stores_the_same_records_whenever_the_time_is_frozen(monkeypatch, ignore, header, frozen_steps):
    def records(frozen):
        def during(step):
            return freeze_time("2026-03-01", ignore=ignore) if step in frozen else nullcontext()

        monkeypatch.setitem(sys.modules, "diary", module := ModuleType("diary"))
        with during("import"):
            exec(header + APPLICATION, vars(module))
        with during("open"):
            diary = module.Diary.open(store := ClockedStore(module.Diary), "a")
        with during("use"):
            module.use(diary)
        return [store.execute_command("HGETALL", f"object:Diary:a{each}") for each in ("", "/times", "/days")]

    assert records(frozen_steps) == (expected := records(""))
    assert all(b"2026" in each for each in expected)


@pytest.mark.processes
def test_package_that_is_first_imported_in_frozen_time_works_then_and_afterwards():
    start = "import freezegun, pydantic; (frozen := freezegun.freeze_time('2026-03-01')).start()"
    python(f"{start}{APPLICATION}use(Diary.local()); frozen.stop(); use(Diary.local())")


@pytest.mark.parametrize("ignore", [[], ["typed_raft"]])
def test_class_that_is_defined_in_frozen_time_may_use_types_that_were_imported_before(ignore):
    annotation = tuple[date, date | None]
    with freeze_time("2026-03-01", ignore=ignore):
        encoded = Codec(annotation, "x").encode_checked((date(2026, 1, 1), date(2026, 1, 2)))
    assert encoded == b'["2026-01-01","2026-01-02"]'


def test_subclass_of_datetime_is_refused_as_an_annotation_and_where_its_state_would_be_lost():
    class Labelled(datetime):
        pass

    with pytest.raises(TypeError, match="because of the type Labelled"):
        Codec(Labelled, "x")
    value = Labelled(2026, 1, 1)
    assert Codec(datetime, "x").encode_checked(value) == b'"2026-01-01T00:00:00"'
    with pytest.raises(TypeError, match="would be read back"):
        Codec(object, "x").encode_checked(value)
    value.label = "new year"
    with pytest.raises(TypeError, match="would be read back"):
        Codec(datetime, "x").encode_checked(value)


ADVICE = 'ignore=["typed_raft"], real_asyncio=True'
CALLER = """
import asyncio, freezegun, typed_raft.asyncio
from outbox import Order

async def place(connect, address):
    store = connect(address, failover_timeout_s=0.3)
    try:
        if connect is typed_raft.connect:
            Order.open(store, "a").place("b")
        else:
            async with store:
                await Order.open(store, "a").place.aio("b")
    except (typed_raft.UnavailableError, typed_raft.UnknownOutcomeError) as error:
        return str(error).split()[0]

with freezegun.freeze_time("2026-03-01", {advice}):
    for connect in typed_raft.connect, typed_raft.asyncio.connect:
        print(asyncio.run(place(connect, "{down}")))
        while asyncio.run(place(connect, "{paused}")) != "PAUSED":  # a slow node may miss the timeout
            pass
"""


@pytest.mark.processes
def test_timeouts_of_an_outage_and_of_a_pause_fire_with_the_options_in_the_manual():
    assert ADVICE in (ROOT / "docs/python.md").read_text("utf-8")
    with reserved_ports(1) as (port,), LocalCluster(1, options=["--objects", f"{ROOT}/examples/outbox.py"]) as cluster:
        with connect(cluster.addresses, failover_timeout_s=90) as store:
            store.set(pause_key("Outbox"), "test")
        output = python(CALLER.format(advice=ADVICE, down=f"127.0.0.1:{port}", paused=cluster.addresses[0]))
    assert output.split() == ["UNAVAILABLE"] * 2


@pytest.mark.parametrize(("value", "cause"), [({(1, 2): 3}, "str-like or number-like keys"), ({"a": 1j}, "complex")])
def test_unsupported_value_that_is_no_time_is_refused_with_its_cause(value, cause):
    with pytest.raises(TypeError, match=cause):
        Codec(dict, "field").encode(value)
