"""A deferred log call gives the same line, at the same place in the trail, as one that the actor makes itself."""

import contextlib
import contextvars
import functools
import io
import threading
from random import Random

import pytest
import structlog

from actors.runtime.logical_clock import LogicalClock
from messages.socket_reader import Datagrams
from messages.timer import TimerFired
from recording import Recorder
from recording.deferred import DeferredRecorder
from tests.trail.stage import GENEROUS_S, OPENING, after_opened, event
from trail import Trail, audit, backlog, processors


@pytest.fixture(autouse=True)
def unconfigured(monkeypatch):
    monkeypatch.delenv("RAFT_LOG", raising=False)
    structlog.reset_defaults()
    yield
    structlog.reset_defaults()


@pytest.fixture
def threads(monkeypatch):
    """The name of the thread on which each record has passed the processors."""
    names, add_traced_fields = [], processors.add_traced_fields

    def with_noting_clock(node, clock, logical_clock):
        return add_traced_fields(node, lambda: names.append(threading.current_thread().name) or clock(), logical_clock)

    monkeypatch.setattr(processors, "add_traced_fields", with_noting_clock)
    return names


class HeldTrail(Trail):
    """A trail whose writer begins only when it is closed."""

    def _run(self):
        self._wakeup.wait()
        super()._run()


def recorded(directory, kind, act):
    """Return the records that `act` leaves, which starts without context variables, like an actor's thread."""
    trail = HeldTrail(directory, OPENING, clock=lambda: 0.0, wall=lambda: 0.0)
    logical = LogicalClock()
    recorder = kind(trail, node="0001", clock=lambda: logical.value + 0.5, logical_clock=logical)
    contextvars.Context().run(act, recorder, trail)
    trail.close(within_s=GENEROUS_S)
    return after_opened(trail.path.read_bytes())


def sync(recorder, _trail):
    recorder.did("storage", "sync", {})


@pytest.mark.parametrize("seed", range(20))
def test_deferred_trail_equals_the_immediate_one_also_while_records_are_shed(tmp_path, monkeypatch, threads, seed):
    monkeypatch.setattr(backlog, "WEIGHT_BYTES_MAX", 200 + 500 * seed)

    def act(recorder, trail):
        random, mutable = Random(seed), []
        for n in range(300):
            recorder.logical_clock.tick()
            recorder.here.cause = random.choice([None, ("consensus", n)])
            mutable[:] = [n]
            if n == 15 * (seed + 1):
                structlog.contextvars.bind_contextvars(step=mutable)
            match random.randrange(4):
                case 0:
                    recorder.took("timer", n, recorder.here.cause, TimerFired(epoch=n, at=1.0))
                case 1:
                    recorder.took_datagrams("reader", n, Datagrams(payloads=(random.randbytes(100),), at=1.0))
                case 2:
                    recorder.did("timer", "set", {"epoch": n})
                case _:
                    trail.write(event(n))

    assert recorded(tmp_path / "later", DeferredRecorder, act) == recorded(tmp_path / "now", Recorder, act)
    assert "trail" in threads


def test_each_record_passes_the_processors_once_and_a_busy_writer_gets_no_more_calls(tmp_path, threads):
    total = backlog.DEFERRED_MAX + 5
    records = recorded(tmp_path, DeferredRecorder, lambda *both: [sync(*both) for _ in range(total)])
    assert (len(records), len(threads), threads.count("trail")) == (total, total, backlog.DEFERRED_MAX)


def test_programs_processors_run_on_the_actors_thread(tmp_path, threads):
    with structlog.testing.capture_logs() as copies:
        recorded(tmp_path, DeferredRecorder, sync)
    assert (len(copies), threads) == (1, [threading.current_thread().name])


def test_printed_record_is_not_deferred(tmp_path, monkeypatch, threads):
    monkeypatch.setenv("RAFT_LOG", "debug")
    with contextlib.redirect_stderr(io.StringIO()) as printed:
        recorded(tmp_path, DeferredRecorder, sync)
    assert (printed.getvalue().count("sync"), threads) == (1, [threading.current_thread().name])


@pytest.mark.parametrize("change", ["first", "last", "wrapped", "object"])
def test_any_change_of_the_list_keeps_the_processors_on_the_actors_thread(tmp_path, monkeypatch, threads, change):
    def edited(logger, processors, **options):
        first, second, *others = processors
        chains = {
            "first": [lambda *call: call[2], *processors],
            "last": [*processors, lambda *call: call[2]],
            "wrapped": [first, functools.wraps(second)(lambda *call: second(*call) | {}), *others],
            "object": [first, structlog.processors.TimeStamper(), *others],
        }
        return wrap_logger(logger, chains[change], **options)

    wrap_logger = structlog.wrap_logger
    monkeypatch.setattr(structlog, "wrap_logger", edited)
    assert len(recorded(tmp_path, DeferredRecorder, sync)) == 1
    assert threads == [threading.current_thread().name]


def test_record_that_a_processor_drops_does_not_end_the_trail(tmp_path, monkeypatch):
    def drop_second(_logger, _method, record):
        if record["value"] == 1:
            raise structlog.DropEvent
        return record

    monkeypatch.setattr(audit, "merge_contextvars", drop_second)
    records = recorded(tmp_path, DeferredRecorder, lambda recorder, _: [recorder.did("p", "c", n) for n in range(3)])
    assert [record["value"] for record in records] == [0, 2]
