"""The rules of `call_on`, for local objects and in the store."""

import asyncio
import sys
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from types import SimpleNamespace

import pytest

from protocol.objects import RELOADING, MethodResult, pause_key
from tests.typed_raft.objects.in_process import START, ClockedStore
from typed_raft import ObjectError, Rename, Replicated, UnavailableError, command, connect, query
from typed_raft.asyncio import connect as connect_async
from util.work import WORK


class RefusedError(Exception):
    pass


class Person(Replicated):
    notes: list[str] = []  # noqa: RUF012  # every object gets a copy
    refused: str = ""

    @command
    def note(self, text: str) -> None:
        if text == self.refused:
            raise RefusedError(text)
        self.notes.append(text)

    @command
    def refuse(self, text: str) -> None:
        self.refused = text

    @query
    def count(self) -> int:
        return len(self.notes)

    @command
    def do(self, code: str) -> None:
        exec(code, globals() | {"self": self, "suppress": suppress})

    @query
    def peek(self) -> None:
        self.call_on(Person.note, "bob", "x")

    @command
    def echo(self, other: str) -> None:
        self.call_on(Person.echo, other, self.object_name)


class Customer(Person):
    pass


class Stranger(Person):
    pass


class Local:
    def __init__(self):
        self.first = Person.local("first", now=START)

    def open(self, cls, name):
        return cls.local(name, beside=self.first)

    def advance(self, seconds):
        self.first.advance_time(seconds, raises=False)


class Stored(ClockedStore):
    def __init__(self, **options):
        super().__init__(Person, Customer, **options)

    def open(self, cls, name):
        return cls.open(self, name)


@pytest.fixture(params=[Local, Stored])
def place(request):
    return request.param()


def tell(*texts, to="bob"):
    return ";".join(f"self.call_on(Person.note, {to!r}, {each!r})" for each in texts)


def test_calls_are_made_if_and_only_if_their_command_commits(place):
    ann = place.open(Person, "ann")
    with pytest.raises(ZeroDivisionError):
        ann.do(tell("lost") + ";1/0")
    ann.do(f"{tell('a')}\nwith suppress(ZeroDivisionError): self.do({tell('undone') + ';1/0'!r})\n{tell('b')}")
    place.advance(0)
    assert place.open(Person, "bob").notes == ["a", "b"]


def test_call_that_fails_is_listed_at_the_receiver_overtaken_and_retried(place):
    (bob := place.open(Person, "b\xf6b:1")).refuse("a")
    (ann := place.open(Person, "ann")).do(tell("a", "b", to="b\xf6b:1"))
    place.advance(0)
    assert ([each.error for each in bob.list_timers()], ann.list_timers()) == (["RefusedError: a"], [])
    bob.refuse("")
    place.advance(1)
    assert bob.notes == ["b", "a"]


def test_deleting_the_sender_recalls_nothing_except_its_calls_to_itself(place):
    (ann := place.open(Person, "ann")).do(f"{tell('a')};{tell('b', to='ann')};self.delete_object()")
    place.advance(0)
    assert (ann.notes, place.open(Person, "bob").notes) == ([], ["a"])


def test_deleting_the_receiver_drops_its_pending_calls(place):
    place.open(Person, "ann").do(f"self.call_on(Person.do, 'bob', 'self.delete_object()');{tell('a')}")
    place.advance(0)
    assert (bob := place.open(Person, "bob")).notes == bob.list_timers() == []


def test_inherited_command_goes_to_the_class_that_was_named(place):
    place.open(Person, "ann").do("self.call_on(Customer.note, 'bob', text='a')")
    place.advance(0)
    assert (place.open(Customer, "bob").notes, place.open(Person, "bob").notes) == (["a"], [])


@pytest.mark.parametrize(
    ("arguments", "error", "text"),
    [
        ("Person.count, 'bob'", TypeError, "Person.count is a query"),
        ("self.note, 'bob', 'a'", TypeError, "needs a command of a class"),
        ("Person.notes, 'bob'", TypeError, "needs a command of a class"),
        ("Replicated.cancel_timer, 'bob'", ObjectError, "does not serve the class Replicated"),
        ("Person.note, 'bob'", TypeError, "needs the argument 'text'"),
        ("Person.note, 'bob', 5", TypeError, "Argument 'text'"),
        ("Person.note, 'bob', 'a' * 70_000", ObjectError, "exceed 65536 bytes"),
        *((f"Person.note, {name!r}, 'a'", ValueError, "The name of an object") for name in ("", "a/b", 7)),
    ],
)
def test_mistake_fails_the_sending_command(place, arguments, error, text):
    with pytest.raises(error, match=text):
        place.open(Person, "ann").do(f"self.call_on({arguments})")


def test_only_a_command_can_call(place):
    with pytest.raises(ObjectError, match="A query must not change"):
        (ann := place.open(Person, "ann")).peek()
    with pytest.raises(ObjectError, match="only be used inside a method"):
        ann.call_on(Person.note, "bob", "a")


@pytest.mark.parametrize(
    ("code", "text"),
    [
        ("self.call_on(Stranger.note, 'bob', 'a')", "does not serve the class Stranger"),
        (tell("a", to="b" * 70_000), "key exceeds"),
        (tell("a", to="taken"), "WRONGTYPE"),
    ],
    ids=["class", "name", "type"],
)
def test_call_that_the_store_cannot_take_undoes_the_whole_command(code, text):
    (store := Stored()).execute_command("SET", "object:Person:taken/$due", "x")
    before = store.records()
    with pytest.raises(ObjectError, match=text):
        store.open(Person, "ann").do(f"self.note('a');{tell('a')};{code}")
    assert store.records() == before


def test_call_is_refused_above_the_memory_limit():
    (full := Stored(memory_max=1000)).execute_command("SET", "filler", "x" * 2000)
    with pytest.raises(ObjectError, match="OOM"):
        full.open(Person, "ann").do(tell("a"))


@contextmanager
def no_timers(store):
    store.host.intercept = lambda call: MethodResult(reply=RELOADING, is_error=True) if call.attempt else None
    yield
    store.host.intercept = lambda _: None


@pytest.mark.parametrize("timers", [0, 40, 1100])
@pytest.mark.parametrize("fails_over", [False, True])
def test_calls_run_at_once_and_in_order_after_a_step_back_but_timers_wait(timers, fails_over):
    with no_timers(store := Stored()):
        for text in "abc":
            store.open(Person, "bob").do(f"for n in range({timers}): self.call_later(n, self.note, 'early')")
            store.open(Person, "ann").do(tell(text, text.upper()))
            store.step_clock(-3600)
    if fails_over:
        store = Stored(records=store.records(), now_ms=store.leader.now_ms)
    store.advance(0.2)
    assert "".join(store.open(Person, "bob").notes) == "aAbBcC"


def test_cost_of_a_call_does_not_grow_with_the_timers_and_calls_inside_a_step():
    def cost(count):
        with no_timers(store := Stored()):
            (bob := store.open(Person, "bob")).do(f"for n in range({count}): {tell('a')}")
            bob.do(f"for n in range(-{count}, {count}): self.call_later(n, self.note, 'b')")
            store.step_clock(-3600)
            before = WORK.units
            bob.do(tell("c"))
            return WORK.units - before

    assert 0 < cost(500) == cost(5)


@pytest.mark.parametrize(
    ("loop", "other"),
    [
        ("self.call_later(0, self.do, code)", tell("done")),
        ("self.call_on(Person.do, 'bob', code)", "self.call_later(-3599.5, self.note, 'done')"),
    ],
)
def test_calls_and_timers_do_not_starve_each_other_after_a_step_back(loop, other):
    def slowly(_):
        store.leader.now_ms += 20
        assert len(store.host.calls) < 500

    with no_timers(store := Stored()):
        (bob := store.open(Person, "bob")).do(f"{other};{tell('first')}")
        store.step_clock(-3600)
        for _ in range(2):
            bob.do(f"code = self.refused = {f'if len(self.notes) < 2: code = self.refused; {loop}'!r};{loop}")
    store.host.intercept = slowly
    store.advance(0.2)
    assert sorted(bob.notes) == ["done", "first"]
    assert len(store.host.calls) < 500


@pytest.fixture
def clock(monkeypatch):
    """The callers' virtual time. `on_wake` runs after each of their pauses."""

    def sleep(seconds):
        clock.now += seconds
        clock.on_wake()

    async def sleep_async(seconds):
        sleep(seconds)

    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now, sleep=sleep, on_wake=lambda: None)
    monkeypatch.setattr("typed_raft.objects.caller.exchanges.time", clock)
    monkeypatch.setattr("asyncio.sleep", sleep_async)
    return clock


@pytest.fixture(params=["threads", "asyncio"])
def caller(request):
    """A paused `store`, a `client` with a timeout of a minute whose requests go there, and a command to `call`."""

    async def execute(*words, **_):
        return store.execute_command(*words)

    (store := Stored()).execute_command("SET", pause_key("Person"), "test")
    is_async = request.param == "asyncio"
    client = (connect_async if is_async else connect)("127.0.0.1:1", failover_timeout_s=60)
    client.execute_command = execute if is_async else store.execute_command
    do = Customer.open(client, "ann").do
    call = (lambda code: asyncio.run(do.aio(code))) if is_async else do
    return SimpleNamespace(store=store, client=client, call=call)


@pytest.mark.parametrize("pause_s", [0.01, 15, 59.99])
def test_caller_waits_for_the_end_of_a_pause_and_its_command_takes_effect_once(clock, caller, pause_s):
    store = caller.store
    clock.on_wake = lambda: clock.now >= pause_s and store.execute_command("DEL", pause_key("Person"))
    caller.call(f"self.note('a');{tell('b')}")
    store.advance(0)
    assert (store.open(Customer, "ann").notes, store.open(Person, "bob").notes) == (["a"], ["b"])
    assert pause_s <= clock.now <= pause_s + 1


def test_pause_beyond_the_failover_timeout_raises_an_error_of_both_kinds_after_few_attempts(clock, caller):
    with pytest.raises(UnavailableError, match=r"^PAUSED") as raised:
        caller.call(tell("b"))
    assert isinstance(raised.value, ObjectError)
    assert clock.now == pytest.approx(60)
    assert len(caller.store.host.calls) < 130


def test_command_that_waits_for_a_pause_is_not_sent_again_after_its_client_was_closed(clock, caller):
    def close():
        caller.client.close_count += 1
        caller.store.execute_command("DEL", pause_key("Person"))

    clock.on_wake = close
    with pytest.raises(UnavailableError):
        caller.call(tell("b"))


def test_caller_without_redis_py_waits_for_the_default_timeout_and_gets_an_object_error(clock, monkeypatch):
    monkeypatch.setitem(sys.modules, "typed_raft.objects.caller.paused", None)
    (store := Stored()).execute_command("SET", pause_key("Person"), "test")
    with pytest.raises(ObjectError, match=r"^PAUSED"):
        store.open(Customer, "ann").do(tell("b"))
    assert clock.now == pytest.approx(10)


@pytest.mark.parametrize("paused", ["Person", "Customer"])
def test_call_from_or_to_a_paused_class_is_refused_and_other_commands_work(clock, paused):
    (store := Stored()).execute_command("SET", pause_key(paused), "test")
    (ann := store.open(Customer, "ann")).note("a")
    before = store.records()
    with pytest.raises(ObjectError, match=f"PAUSED .*object:{paused}:.* retry"):
        ann.do(f"self.note('b');{tell('b')}")
    assert store.records() == before


def test_timer_that_calls_a_paused_class_waits_without_an_attempt_and_delays_no_other_object():
    (store := Stored()).execute_command("SET", pause_key("Person"), "test")
    ann, cem = store.open(Customer, "ann"), store.open(Customer, "cem")
    ann.do(f"self.call_later(1, self.do, {tell('a')!r});self.call_later(2, self.do, {tell('b')!r})")
    cem.do("self.call_later(3, self.note, 'c')")
    store.advance(3600)
    assert ([each.attempts for each in ann.list_timers()], cem.notes) == ([0, 0], ["c"])
    assert sum(each.attempt for each in store.host.calls) == 2
    store.execute_command("DEL", pause_key("Person"))
    store.advance(0)
    assert store.open(Person, "bob").notes == ["a", "b"]


def test_member_named_call_on_keeps_working():
    class Rota(Replicated):
        call_on: str = "monday"

    class Phone(Replicated):
        @command
        def call_on(self, day: str) -> str:
            return day

    assert (Rota.local().call_on, Phone.local().call_on("friday")) == ("monday", "friday")


def test_local_objects_share_a_clock_and_raise_the_receivers_exception():
    ann = Person.local("ann", now=START)
    (bob := Person.local("bob", beside=ann)).refuse("a")
    ann.do(f"self.call_later(5, self.do, {tell('a')!r})")
    with pytest.raises(RefusedError):
        ann.advance_time(60)
    assert (bob.cluster_time - START).seconds == 5
    with pytest.raises(ValueError, match="another store"):
        Person.local(data_of=Person.local(), beside=ann)


def test_local_objects_that_call_each_other_forever_are_stopped(monkeypatch):
    monkeypatch.setattr("typed_raft.objects.caller.local_store.CHAIN_MAX", 50)
    (ann := Person.local("ann")).echo("bob")
    with pytest.raises(ObjectError, match="keep setting others"):
        ann.advance_time(0)


def test_pending_local_call_reaches_the_version_that_was_opened_last():
    class Newer(Replicated, stored_as="Person", migrations=[Rename("note", "remember")]):
        notes: list[str] = []  # noqa: RUF012

        @command
        def remember(self, text: str) -> None:
            self.notes.append(text.upper())

    (ann := Customer.local("ann")).do(tell("a"))
    bob = Newer.local("bob", beside=ann)
    ann.advance_time(0)
    assert bob.notes == ["A"]


def test_older_caller_cannot_send_on_the_default_of_a_field_that_it_lacks():
    def version(card):
        class Desk(Replicated):
            @command
            def save(self, value: card) -> None: ...

            @command
            def forward(self, value: card) -> None:
                self.call_on(Desk.save, "other", value)

        return Desk

    @dataclass
    class Old:
        name: str

    @dataclass
    class New(Old):
        phone: str = ""

    store = ClockedStore(version(New))
    with pytest.raises(ObjectError, match="could reset the field phone"):
        version(Old).open(store, "main").forward(Old("ann"))
