"""Rate limiters, locks, semaphores and generators of IDs under bursts of clients, on the cluster and on Redis.

A trial is a library or a common Lua pattern. In each of its rounds, all clients call at the same moment, each on its
own connection to the proxy. Then those that hold a lock or a slot release it together. Each trial has a promise:

    limit         exactly 5 calls are admitted
    rough limit   5 to 15 are, or as many as with Redis: the library counts calls as one if they are very close in time
    lock          each round has one holder
    semaphore     each round has 5 holders
    unique        all replies differ
    spread        most replies differ

Each trial runs alone with 8, 32 and 64 clients. Then all trials of a language run together, with 8 clients each, and
the leader is killed at the first reply. The cluster must keep every promise, and no call may fail.

The campaign needs `node` and `redis-server`, and packages in a directory outside the project:

    npm install --prefix DIR ioredis rate-limiter-flexible redis-semaphore rolling-rate-limiter async-ratelimiter \\
        redlock@4
    python -m venv DIR/venv
    DIR/venv/bin/pip install redis limits limitkit throttled-py pyrate-limiter python-redis-lock pottery
"""

import json
import uuid
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

from tests.campaigns.support.promises import LIMIT, Rounds, breach, figure
from tests.harness.faults import Faults
from tests.harness.nodes import Nodes
from tests.harness.programs import redis_server, running
from tests.harness.proxy import Proxy
from tests.harness.runner import MissingError, Parser, print_table, require

CLIENTS: Final = (8, 32, 64)
_SOURCE: Final = Path(__file__).with_name("support") / "burst_clients.py"


class Program:
    """A process with the clients of one language.

    Its argument is the limit, and its first line of output has the promise of each trial. For each line of input, it
    runs some trials together, prints `started` at the first reply, and then prints the outcomes by trial and round.
    """

    def __init__(self, stack: ExitStack, command: Sequence[str | Path], log: Path) -> None:
        self._log: Final = log
        self._process: Final = stack.enter_context(running((*command, str(LIMIT)), log, log.parent))
        self.promises: Final[dict[str, str]] = json.loads(self._read())

    def run(
        self, port: int, trials: Sequence[str], clients: int, rounds: int, meanwhile: Callable[[], object] = tuple
    ) -> dict[str, Rounds]:
        """Run the trials on new keys, and call `meanwhile` at the first reply."""
        job = {"port": port, "key": uuid.uuid4().hex, "trials": trials, "clients": clients, "rounds": rounds}
        print(json.dumps(job), file=self._process.stdin, flush=True)
        self._read()
        meanwhile()
        outcomes: dict[str, Rounds] = json.loads(self._read())
        return outcomes

    def _read(self) -> str:
        assert self._process.stdout is not None
        if not (line := self._process.stdout.readline()):
            raise RuntimeError(f"The clients have exited: {self._log.read_text('utf-8')[-2000:]}")
        return str(line)


def _compare(program: Program, ports: tuple[int, int], rounds: int) -> Iterator[str]:
    rows = [("trial", "promise", *(f"{clients} clients" for clients in CLIENTS))]
    for name, promise in program.promises.items():
        cells = []
        for clients in CLIENTS:
            ours, theirs = (program.run(port, [name], clients, rounds)[name] for port in ports)
            cells.append(f"{figure(promise, ours)} (Redis: {figure(promise, theirs)})")
            if problem := breach(promise, ours, theirs):
                yield f"{name}, with {clients} clients: {problem}"
        rows.append((name, promise, *cells))
    print_table(*rows)


def _kill_leader(program: Program, nodes: Nodes, ports: tuple[int, int], rounds: int) -> Iterator[str]:
    trials, kill = list(program.promises), partial(Faults(nodes).inject, "kill", nodes.leader(), seconds=1)
    ours = program.run(ports[0], trials, CLIENTS[0], rounds, kill)
    theirs = program.run(ports[1], trials, CLIENTS[0], rounds)
    for name, promise in program.promises.items():
        if problem := breach(promise, ours[name], theirs[name]):
            yield f"{name}, with a killed leader: {problem}"
    print(f"{len(trials)} trials have run through a killed leader.", flush=True)


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 4, "rounds per trial", most=20)
    parser.number("--kills", 3, "kills of the leader per language", least=0)
    parser.path("--packages", "directory with the libraries (default: .)", ".")
    parser.path("--checkout", "run the nodes and the proxy of this checkout")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("node", "redis-server")
    modules, python = options.packages / "node_modules", options.packages / "venv/bin/python"
    if not (modules / "redis-semaphore").exists() or not any(options.packages.glob("venv/lib/*/*/limitkit")):
        raise MissingError("the libraries in --packages")
    commands = {
        "python": (python, "-P", _SOURCE),
        "node": ("env", f"NODE_PATH={modules}", "node", _SOURCE.with_suffix(".cjs")),
    }
    with Nodes(directory, checkout=options.checkout) as nodes, Proxy(nodes) as proxy, ExitStack() as stack:
        ports = proxy.port, stack.enter_context(redis_server(directory))
        programs = [Program(stack, command, directory / f"{name}.log") for name, command in commands.items()]
        for program in programs:
            yield from _compare(program, ports, options.rounds)
        for program in programs * options.kills:
            yield from _kill_leader(program, nodes, ports, options.rounds)
