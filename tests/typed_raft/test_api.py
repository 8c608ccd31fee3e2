"""The public modules list their names, `docs/python.md` names the modules, and importing the package stays cheap."""

import dataclasses
import importlib
import subprocess
import sys
from typing import get_args, get_type_hints

import pytest

from tests.layout import ROOT
from tests.typed_raft.public_modules import PUBLIC
from typed_raft import actors, messages
from typed_raft.testing import ManualTimer


@pytest.mark.parametrize("name", PUBLIC)
def test_public_module_is_documented_and_defines_all_its_exports(name):
    module = importlib.import_module(f"typed_raft.{name}")
    assert [each for each in module.__all__ if not hasattr(module, each)] == []
    assert not hasattr(module, "Misspelled")
    assert f"`typed_raft.{name}`" in (ROOT / "docs" / "python.md").read_text("utf-8")


def test_every_public_message_of_an_actor_can_be_built_from_public_names():
    """An actor may also accept private messages, which no user's test needs."""
    classes = [getattr(actors, name) for name in actors.__all__ if name != "Actor"]
    unions = [get_type_hints(each.on_receive)["message"] for each in classes if actors.Actor in each.__mro__]
    accepted = [each for union in unions for each in get_args(union) or [union]]
    pending = [each for each in accepted if each.__name__ in messages.__all__]
    needed = set()
    while pending:
        pending.extend(get_args(kind := pending.pop()))
        if dataclasses.is_dataclass(kind) and kind not in needed:
            needed.add(kind)
            pending.extend(get_type_hints(kind).values())
    assert len(needed) > 50
    assert [each for each in needed if getattr(messages, each.__name__, None) is not each] == []


def test_manual_test_timer_fires_with_its_latest_setting():
    timer = ManualTimer()
    with pytest.raises(AssertionError, match="has not set"):
        timer.expiry()
    timer.set(messages.Instant(5.0), 1)
    timer.set(messages.Instant(3.0), 2)
    assert timer.expiry() == messages.TimerFired(epoch=2, at=messages.Instant(3.0))


@pytest.mark.processes
def test_importing_the_package_loads_no_dependency_and_no_server_code():
    program = "import sys, typed_raft.testing, typed_raft.command; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True).split()
    assert {"actors", "messages", "protocol", "server", "kvstore", "pykka", "msgspec", "redis", "pytest"}.isdisjoint(
        loaded
    )
