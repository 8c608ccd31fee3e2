"""The private names of pykka that one module uses. Only pykka is imported, so a change fails with a clear message."""

import inspect
import re
from pkgutil import resolve_name

import pykka
import pytest

from tests import layout

MODULE = "actors/runtime/pykka_internals.py"
ADVICE = f"This release of pykka has changed its private interface. Adapt {MODULE} and typings/pykka."
PARAMETERS = {
    "pykka._actor:ActorInbox.put": ["self", "envelope"],
    "pykka._envelope:Envelope": ["message", "reply_to"],
    "pykka.messages:_ActorStop": [],
    "pykka:Actor._actor_loop_setup": ["self"],
    "pykka:Actor._handle_failure": ["self", "exception_type", "exception_value", "traceback"],
    "pykka:Actor._handle_receive": ["self", "message"],
    "pykka:Actor._start_actor_loop": ["self"],
}


@pytest.mark.parametrize("name", PARAMETERS)
def test_pykka_still_has_the_private_name(name):
    try:
        found = resolve_name(name)
    except ImportError, AttributeError:
        pytest.fail(f"{name} is gone. {ADVICE}")
    assert list(inspect.signature(found).parameters) == PARAMETERS[name], ADVICE


def test_pykka_still_calls_the_overridden_methods():
    calls = []

    class Probe(pykka.ThreadingActor):
        def _actor_loop_setup(self):
            calls.append("setup")

        def _handle_receive(self, message):
            calls.append(type(message).__name__)
            return super()._handle_receive(message)

    actor_ref = Probe.start()
    actor_ref.tell("text")
    actor_ref.stop()
    assert calls == ["setup", "str", "_ActorStop"], ADVICE


def test_only_one_module_uses_private_names_of_pykka():
    methods = [name for name in dir(pykka.ThreadingActor) if re.match("_(actor|create|handle|start)_", name)]
    private = re.compile(rf"pykka\._|from pykka\S* import .*\b_|\b({'|'.join(methods)})\b")
    users = [each for each in layout.sources() if each.package != "tests" and "actor" in each.text.lower()]
    assert [each.path for each in users if private.search(each.text)] == [MODULE]
