"""Virtual worlds whose nodes a test fills with small scripted actors."""

from collections.abc import Callable
from random import Random
from typing import Final, TypeAlias

from actors.settings import Settings
from messages.address import Address
from messages.ids import NOBODY, NodeId
from messages.socket_reader import Datagrams
from messages.wire import Hello
from simulator.network.cluster import Replica
from simulator.run.run import Run
from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import AnyEvent
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.runner import ClusterChecks
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

FIRST: Final = NodeId("0000")
SECOND: Final = NodeId("0001")
THIRD: Final = NodeId("0002")
NAMES: Final = (FIRST, SECOND, THIRD)

Furnish: TypeAlias = Callable[[Node], None]


def nothing(_: object) -> None:
    """Ignore a message."""


class ScriptedActor:
    """An actor or reader that passes each message to a function."""

    def __init__(self, do: Callable[[object], object]) -> None:
        self._do: Final = do

    def on_receive(self, message: object) -> None:
        """Call the function."""
        self._do(message)


class Probes:
    """A factory that builds nodes as the test says, and records how they end."""

    def __init__(self, build: Furnish) -> None:
        self._furnish: Final = build
        self.failures: Final[list[tuple[Node, str]]] = []
        self.stops: Final[list[Node]] = []

    def build(self, node: Node) -> None:
        """Build the actors, with a default reader that ignores everything."""
        reader(node, nothing)
        self._furnish(node)

    def failed(self, node: Node, error: Exception) -> None:
        """Record the call."""
        self.failures.append((node, str(error)))

    def stopped(self, node: Node) -> None:
        """Record the call."""
        self.stops.append(node)


def actor(node: Node, name: str, do: Callable[[object], object]) -> Address[object]:
    """An actor of `node`."""
    return node.spawn(name, ScriptedActor, do)


def reader(node: Node, do: Callable[[Datagrams], object]) -> None:
    """The reader of `node`."""

    def read(message: object) -> None:
        assert isinstance(message, Datagrams)
        do(message)

    node.spawn_reader("reader", ScriptedActor, read)


def hello(node: Node) -> None:
    """Have the node say hello, in a step of its own."""
    greeting = Hello(src=node.name, dst=NOBODY, leader=NOBODY)
    actor(node, "greeter", lambda _: node.send(greeting)).tell("begin")


def only(name: NodeId, build: Furnish) -> Furnish:
    """Build only this node's actors; the other nodes are idle."""

    def furnish_one(node: Node) -> None:
        if node.name == name:
            build(node)

    return furnish_one


def config(*events: AnyEvent, start_wait: float = 2.0, virtual: Virtual | None = None) -> Config:
    """Three replicas and ten requests; a run without any hello ends at `start_wait`."""
    return Config(
        lifetime=1,
        replicas=3,
        requests=10,
        mix=0.5,
        shared_keys=1,
        start_wait=start_wait,
        end_wait=0.5,
        extra_events=events,
        virtual=virtual if virtual is not None else Virtual(clocks="exact"),
    )


def world(
    build: Furnish | Probes,
    asked: Config | None = None,
    *,
    seed: int = 1,
    settings: Settings | None = None,
    dice: Random | None = None,
    steps_max: int | None = None,
) -> World:
    """A world that is ready to run; `dice`, if given, replaces the seeded generator."""
    factory = build if isinstance(build, Probes) else Probes(build)
    run = Run(asked if asked is not None else config(), seed)
    random = dice if dice is not None else Random(f"{seed}/world")
    made = World(run, settings if settings is not None else Settings(), factory, random, steps_max=steps_max)
    ClusterChecks(made)
    return made


def play(
    build: Furnish | Probes, asked: Config | None = None, *, seed: int = 1, settings: Settings | None = None
) -> World:
    """Run a world to its end, and return it."""
    played = world(build, asked, seed=seed, settings=settings)
    played.play()
    return played


def as_the_run_sees(played: World, name: NodeId) -> Replica:
    """Return the run's view of a replica."""
    return played.run.cluster.replicas[RunId(name)]
