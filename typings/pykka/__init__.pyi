# Stricter stubs for pykka: sending a message that the actor does not handle is a type error, and so is `ask`.
# Every public name must be listed here: a missing one would silently become Any inside pykka's own modules.
from pykka._actor import Actor
from pykka._exceptions import ActorDeadError, Timeout
from pykka._future import Future, get_all
from pykka._proxy import ActorProxy, CallableProxy, traversable
from pykka._ref import ActorRef
from pykka._registry import ActorRegistry
from pykka._threading import ThreadingActor, ThreadingFuture

__all__ = [
    "Actor",
    "ActorDeadError",
    "ActorProxy",
    "ActorRef",
    "ActorRegistry",
    "CallableProxy",
    "Future",
    "ThreadingActor",
    "ThreadingFuture",
    "Timeout",
    "get_all",
    "traversable",
]
