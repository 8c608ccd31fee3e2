"""`node.py`, run by a host program that observes it through the public interfaces of pykka and structlog.

It appends its observations to `<ID>.observed` as JSON lines, for `tests/test_design.py`.
"""

import dataclasses
import json
import os
import queue
import runpy
import signal
import sys
import threading
import traceback
import typing
from pathlib import Path

import pykka
import structlog
from pykka.messages import ProxyGetAttr

ROOT = Path(__file__).resolve().parents[2]
OUTPUT = os.open(f"{sys.argv[2]}.observed", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
ACTORS = ("Consensus", "ElectionTimer", "LogStore", "Replicator", "SocketReader", "StateMachine")

new_actors = queue.SimpleQueue()
may_ask = threading.Event()
"""Set by a request for the key `ask`, so that the other observations do not depend on the answers."""


def note(kind, **facts):
    os.write(OUTPUT, json.dumps({"kind": kind, **facts}).encode() + b"\n")


def note_record(_logger, method, record):
    """A structlog processor."""
    note("logged", method=method, **{name: record.get(name) for name in ("record", "event", "actor", "n")})
    raise structlog.DropEvent


def ask_new_actors():
    """Ask each actor for an attribute: pykka answers only if something reads the actor's inbox."""
    may_ask.wait()
    while True:
        actor = new_actors.get()
        urn = actor.actor_ref.ask(ProxyGetAttr(attr_path=("actor_urn",)))
        note("answered", urn=urn)


def observe(actor_class):
    create, handle = actor_class.__init__, actor_class.on_receive
    declared, known = typing.get_type_hints(handle)["message"], set()

    def observed_init(self, **arguments):
        create(self, **arguments)
        if "audit" in arguments:
            note("logger", type=repr(type(arguments["audit"])))

    def observed_receive(self, message):
        if "key='ask'" in repr(message):
            may_ask.set()
        if self.actor_urn not in known:
            known.add(self.actor_urn)
            new_actors.put(self)
        note(
            "received",
            actor=actor_class.__name__,
            urn=self.actor_urn,
            thread=threading.get_ident(),
            is_registered=self.actor_ref in pykka.ActorRegistry.get_by_class(pykka.ThreadingActor),
            is_called_by_pykka=any(f.f_globals["__name__"].startswith("pykka.") for f, _ in traceback.walk_stack(None)),
            is_frozen_dataclass=dataclasses.is_dataclass(message) and message.__dataclass_params__.frozen,
            is_declared=isinstance(message, declared),
            message=repr(message),
        )
        return handle(self, message)

    actor_class.__init__, actor_class.on_receive = observed_init, observed_receive


def main():
    structlog.configure(processors=[note_record])
    sys.path.insert(0, str(ROOT))
    from typed_raft import actors  # noqa: PLC0415 # from the checkout of this file

    for name in ACTORS:
        observe(getattr(actors, name))
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})  # a thread must not take the node's stop signal
    threading.Thread(target=ask_new_actors, daemon=True).start()
    runpy.run_path(str(ROOT / "node.py"), run_name="__main__")


if __name__ == "__main__":
    main()
