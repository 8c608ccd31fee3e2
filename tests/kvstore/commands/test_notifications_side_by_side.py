"""Keyspace events are those of Redis, in the same order."""

import socket
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.keyspace.records import MESSAGE
from tests.kvstore.commands.reference import VERSION, Ours, Real, needs_redis, replies, request
from tests.kvstore.commands.strategies import DATA, KEYS, TEXTS, call
from tests.kvstore.commands.strategies_collections import HASHES, SETS
from tests.kvstore.commands.strategies_derived import BITMAP_WRITES, GEO, HYPERLOGLOG_WRITES, sorts
from tests.kvstore.commands.strategies_hash_expiry import FIELD_TTLS, FILLING
from tests.kvstore.commands.strategies_lists import LISTS
from tests.kvstore.commands.strategies_sorted_sets import SORTED_SETS
from tests.kvstore.commands.strategies_streams import generated
from tests.sizes import sized
from tests.speed import WITH_FIXTURES

pytestmark = pytest.mark.processes

LATER = st.sampled_from(["100000", "-1", "0"])
ENDS = st.one_of(
    call("SET", KEYS, TEXTS, st.just("EX"), st.just("100000")),
    call("SETEX", KEYS, st.just("100000"), TEXTS),
    call("GETEX", KEYS, st.just("EX"), st.just("100000")),
    call("GETEX", KEYS, st.just("persist")),
    call("EXPIRE", KEYS, LATER),
    call("PEXPIREAT", KEYS, st.sampled_from(["4102444800000", "1"])),
    *(call(name, KEYS) for name in ("PERSIST", "GETDEL")),
    *(call(name, KEYS, TEXTS) for name in ("SETNX", "GETSET", "APPEND", "INCRBYFLOAT")),
    *(call(name, KEYS, KEYS) for name in ("RENAME", "RENAMENX", "COPY")),
    call("MOVE", KEYS, st.just("1")),
    call("SETRANGE", KEYS, st.sampled_from(["0", "3"]), TEXTS),
)
"""No key here is set with a past expiry time, which is a documented difference."""
CALLS = st.lists(st.one_of(DATA, ENDS, HASHES, SETS, SORTED_SETS, LISTS), min_size=1, max_size=25)
DERIVED_CALLS = st.lists(BITMAP_WRITES | HYPERLOGLOG_WRITES, min_size=1, max_size=8) | GEO | sorts()
OF_CHANCE = {"SPOP", "SELECT", "FLUSHALL"}


class Listening(Ours):
    """Collects the messages that log entries publish to subscribers."""

    def __init__(self) -> None:
        super().__init__(together=1)
        self.heard: list[tuple[str, str]] = []
        apply = self.keyspace.apply

        def hear(changes) -> None:
            self.heard += [(name.split("/", 2)[2], text) for name, text in changes if name.startswith(MESSAGE)]
            apply(changes)

        self.keyspace.apply = hear


@settings(max_examples=sized(400), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(
    calls=st.booleans().flatmap(lambda is_derived: DERIVED_CALLS if is_derived else CALLS),
    flags=st.sampled_from(["KEA", "Kg", "Elh", "KE$sz"]),
)
def test_keyspace_notifications_match_redis(real: Real, calls: list[tuple[str, ...]], flags: str) -> None:
    compare_events(real, calls, flags)


@pytest.mark.newer_redis
@needs_redis(7, 4)
@settings(max_examples=sized(100), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=st.lists(st.one_of(FILLING, FIELD_TTLS, FIELD_TTLS), min_size=1, max_size=25))
def test_hash_field_ttls_send_the_same_keyspace_notifications_as_redis(
    real: Real, calls: list[tuple[str, ...]]
) -> None:
    compare_events(real, calls, "KEA")


def test_stream_commands_send_the_same_keyspace_notifications_as_redis(real: Real) -> None:
    for number in range(sized(50)):
        calls = [words for words in generated(Random(number), 100) if words[0] != "XSETID" or VERSION >= (7, 2)]
        compare_events(real, calls, "KEA" if number % 2 else "Kt")


@pytest.mark.parametrize(
    "commands",
    [
        "RPUSH l a b; LTRIM l 0 -1; LTRIM l 0 0; LTRIM l 1 0; LTRIM l 0 -1",
        "ZADD z 1 incr 2 b; ZADD z CH 3 INCR 4 b; ZADD z xx incr 1 b",
    ],
    ids=["a trim that removes nothing", "a member that is named like an option"],
)
def test_rare_arguments_send_the_same_keyspace_notifications_as_redis(real: Real, commands: str) -> None:
    compare_events(real, [tuple(each.split()) for each in commands.split(";")], "KEA")


def compare_events(real: Real, calls: list[tuple[str, ...]], flags: str) -> None:
    real.reset()
    asked = [("CONFIG", "SET", "notify-keyspace-events", flags), *calls]
    data = b"".join(request(*words) for words in asked if words[0].upper() not in OF_CHANCE)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.settimeout(60)
        listener.connect(str(real._path))
        listener.sendall(request("PSUBSCRIBE", "__key*__:*"))
        listener.recv(1000)
        real.ask(data)
        listener.sendall(request("PING", "end"))
        said = b""
        while not said.endswith(b"*2\r\n$4\r\npong\r\n$3\r\nend\r\n"):
            said += listener.recv(2**20)
    real.ask(request("CONFIG", "SET", "notify-keyspace-events", ""))
    expected = [
        tuple(part[1].decode("latin-1") for part in parts[2:]) for _, parts in replies(said)[:-1] if len(parts) == 4
    ]
    ours = Listening()
    ours.ask(data)
    assert ours.heard == expected


@pytest.mark.parametrize("flags", ["", "KEA", "AKE", "KEg$lshzxetd", "Kx", "lgE", "q"])
def test_notify_keyspace_events_flags_are_parsed_as_in_redis(real: Real, flags: str) -> None:
    data = request("CONFIG", "SET", "notify-keyspace-events", flags)
    ours = Ours()
    assert ours.ask(data) == real.ask(data)
    (_, (_, (_, kept))), *_ = replies(real.ask(request("CONFIG", "GET", "notify-keyspace-events")))
    assert ours.keyspace.settings.get("o/notify-keyspace-events", "") == kept.decode()
    real.ask(request("CONFIG", "SET", "notify-keyspace-events", ""))


@pytest.mark.parametrize("flags", ["Em", "AKEn"])
def test_flag_of_an_event_that_is_never_sent_is_refused(flags: str) -> None:
    ours = Ours()
    assert b"no events for key misses" in ours.ask(request("CONFIG", "SET", "notify-keyspace-events", flags))
    assert not ours.keyspace.settings
