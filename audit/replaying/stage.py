"""Test harness that delivers recorded messages to a single actor and returns its output for comparison."""

import io
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from typing import Final, TypeAlias

import msgspec

from audit.decoding.messages import decoded
from audit.reading.records import Opened
from audit.replaying.replay import PortCall, PortResult, Replay, SentMessage
from kvstore.lua.supervisor import ScriptTimed
from kvstore.request_clock import ClockRead
from messages.recorded_names import class_name
from protocol.objects import MethodRan

Doings: TypeAlias = dict[str, list[tuple[str, str]]]
"""The output of one delivery, keyed by receiving actor (`log_store`) or port (`datagrams`, `storage`, `timer`).

Each item is a message class or port method name with its JSON. The items for one receiver are in order.
"""


def group_by_receiver(done: Iterable[SentMessage | PortCall]) -> Doings:
    """Group an actor's sent messages and port calls by receiving actor or port, keeping their order."""
    found: Doings = {}
    for each in done:
        if isinstance(each, SentMessage):
            found.setdefault(each.to, []).append((each.type, each.message.decode()))
        else:
            found.setdefault(each.port, []).append((each.call, each.value.decode()))
    return found


@contextmanager
def breakpoints_ignored() -> Iterator[None]:
    """Turn `breakpoint()` off, for the deliveries that only bring an actor into its recorded state."""
    hook, sys.breakpointhook = sys.breakpointhook, lambda *_args, **_kwargs: None
    try:
        yield
    finally:
        sys.breakpointhook = hook


@contextmanager
def silenced() -> Iterator[None]:
    """Turn a user's `print` and `breakpoint()` off, for code that runs once more only to be checked."""
    with breakpoints_ignored(), redirect_stdout(unwanted := io.StringIO()), redirect_stderr(unwanted):
        yield


def _port_result(text: str) -> PortResult:
    fields = msgspec.json.decode(text)
    if "unix_us" in fields:
        return msgspec.convert(fields, ClockRead)
    return msgspec.convert(fields, MethodRan) if "method" in fields else msgspec.convert(fields, ScriptTimed)


class ActorStage:
    """Test harness for one actor of the replica described by `opened`, the JSON of the trail's first record.

    Messages to other actors and port calls are captured instead of performed. `before` lists `(class name, JSON)`
    messages that are delivered first. For a log store, `restored` gives the storage contents at start-up in the same
    form. For a store, `methods` has the JSON of the recorded methods, long scripts and clock readings.
    """

    def __init__(
        self,
        actor: str,
        opened: str,
        before: Sequence[tuple[str, str]] = (),
        restored: Sequence[tuple[str, str]] = (),
        methods: Sequence[str] = (),
    ) -> None:
        self._actor: Final = actor
        results = [_port_result(each) for each in methods]
        self._replay: Final = Replay(msgspec.json.decode(opened, type=Opened), methods=results)
        for type_name, message in restored:
            self._replay.restore(type_name, msgspec.Raw(message.encode()))
        with breakpoints_ignored():
            for type_name, message in before:
                self.take(type_name, message)

    def deliver(self, type_name: str, message: str) -> Doings:
        """Deliver a message, given as class name and JSON, and return the actor's output."""
        output = self.take(type_name, message)
        return {to: [(class_name(name), value) for name, value in sent] for to, sent in output.items()}

    def take(self, type_name: str, message: str) -> Doings:
        """Deliver a message like `deliver`, but name the messages of the output as the trail records them."""
        told = decoded(type_name, msgspec.Raw(message.encode()))
        return group_by_receiver(self._replay.take(self._actor, told))
