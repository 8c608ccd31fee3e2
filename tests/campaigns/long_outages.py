"""Guarded transfers and blocking pops of real client libraries, through long outages and restarts of the proxy.

redis-py, ioredis 5 and 6, node-redis and go-redis move money between the same two accounts, with WATCH and MULTI, and
each pops jobs from a list of its own. They have their default settings, except for a timeout above the proxy's, as
docs/connecting.md asks. Each outage outlasts both timeouts. The faults are:

    majority     both followers are killed
    freeze       all nodes are frozen
    all          all nodes are killed
    hand-over    a new proxy starts, and the old one stops, five times
    restart      the proxy stops, and a new one starts, five times
    both         the proxy is restarted while both followers are down

The sum of the money must be unchanged. No transfer may run without its WATCH, twice, or against what its client was
told. Each job must be done once, unless its own pop got `UNKNOWN`, or a proxy has logged its loss. After each fault,
every client must go on. The lists of jobs are full at a fault in odd rounds, and empty in even ones.

The campaign needs `node`, `go`, go-redis 9 in GOPATH, and packages in a directory outside the project:

    npm install --prefix DIR ioredis5@npm:ioredis@5 ioredis6@npm:ioredis@6 redis
"""

import signal
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

import typed_raft
from tests.campaigns.support.tellers import CLIENTS, Teller, check_jobs, check_transfers, command_of
from tests.harness.nodes import Node, Nodes, until
from tests.harness.programs import running
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser, print_table

FAULTS: Final = ("majority", "freeze", "all", "hand-over", "restart", "both")
MONEY: Final = 1000
MARGIN_S: Final = 5
"""Seconds by which the clients' timeout exceeds the proxy's."""
RESTARTS: Final = 5
JOBS: Final = 50
"""The number of jobs in a full list. A client takes about a second for them."""
STUCK_S: Final = 60.0


class Trial:
    """A cluster, its proxy and the clients."""

    def __init__(self, options: Namespace, directory: Path, stack: ExitStack) -> None:
        commands = {name: command_of(name, directory, options.packages) for name in options.clients}
        self._outage_s: Final[int] = options.outage
        self._directory: Final = directory
        self._stack: Final = stack
        self._nodes: Final = stack.enter_context(Nodes(directory))
        self._proxy = stack.enter_context(Proxy(self._nodes, "--timeout", f"{options.timeout}s"))
        self._store: Final[Any] = stack.enter_context(
            typed_raft.connect(self._nodes.addresses, decode_responses=True, failover_timeout_s=STUCK_S)
        )
        self._store.mset({"ann": MONEY, "bob": 0})
        self._pushed = 0
        self._old_proxies: Final[list[Proxy]] = []
        variables = "env", f"PORT={self._proxy.port}", f"TIMEOUT={options.timeout + MARGIN_S}"
        self._tellers: Final = [
            Teller(name, stack.enter_context(running((*variables, *each, name), directory / f"{name}.log", directory)))
            for name, each in commands.items()
        ]

    def _push(self, count: int) -> None:
        jobs = range(self._pushed + 1, self._pushed + count + 1)
        self._pushed += count
        with self._store.pipeline() as pipeline:
            for each in self._tellers:
                pipeline.rpush(f"jobs:{each.name}", *jobs)
            pipeline.execute()

    def go_on(self, *, is_busy: bool) -> None:
        """Wait until each client has made a new transfer and emptied its list. With `is_busy`, fill the lists again."""
        before = {(each, loop): each.count(loop) for each in self._tellers for loop in ("transfer", "pop")}
        self._push(3)

        def stuck() -> list[str]:
            slow = [f"{each.name} ({loop})" for (each, loop), count in before.items() if each.count(loop) == count]
            return slow or [each.name for each in self._tellers if self._store.llen(f"jobs:{each.name}")]

        try:
            until(lambda: not stuck(), timeout_s=STUCK_S)
        except TimeoutError:
            raise TimeoutError(f"no progress for {STUCK_S:g} s: {', '.join(stuck())}") from None
        if is_busy:
            self._push(JOBS)
            time.sleep(0.2)

    def inject(self, fault: str) -> None:
        """Cause a fault, and repair it."""
        if fault in {"hand-over", "restart"}:
            for _ in range(RESTARTS):
                self._replace_proxy(overlaps=fault == "hand-over")
                time.sleep(0.3)
            return
        victims = self._nodes.all if fault in {"freeze", "all"} else self._nodes.followers()
        with self._frozen(victims) if fault == "freeze" else self._killed(victims):
            if fault == "both":
                self._replace_proxy(overlaps=False, in_outage=True)
            time.sleep(self._outage_s)
        for node in self._nodes.all:
            node.wait_until_serving()

    @contextmanager
    def _frozen(self, victims: Sequence[Node]) -> Iterator[None]:
        for node in victims:
            node.signal(signal.SIGSTOP)
        yield
        for node in victims:
            node.signal(signal.SIGCONT)

    @contextmanager
    def _killed(self, victims: Sequence[Node]) -> Iterator[None]:
        for node in victims:
            node.signal(signal.SIGKILL)
        for node in victims:
            node.wait()
        yield
        for node in victims:
            node.start()

    def _replace_proxy(self, *, overlaps: bool, in_outage: bool = False) -> None:
        self._old_proxies.append(old := self._proxy)
        self._proxy = old.successor(f"proxy-{len(self._old_proxies)}", in_outage=in_outage)
        if overlaps:
            self._stack.enter_context(self._proxy)
        old.signal(signal.SIGTERM)
        if old.wait() != 0:
            raise RuntimeError(f"A proxy has failed: {old.output}")
        if not overlaps:
            self._stack.enter_context(self._proxy)

    def finish(self) -> Iterator[str]:
        """Stop the clients, print what they have reported, and yield the failures."""
        (self._directory / "stop").touch()
        for each in self._tellers:
            each.reader.join(STUCK_S)
            if each.reader.is_alive() or each.process.wait(STUCK_S):
                yield f"{each.name} hangs, or has failed: {(self._directory / f'{each.name}.log').read_text()[-2000:]}"
        self._print()
        if (money := sum(map(int, self._store.mget("ann", "bob")))) != MONEY:
            yield f"The accounts hold {money} instead of {MONEY}."
        transfers = {each.name: each.outcomes["transfer"] for each in self._tellers}
        yield from check_transfers(self._store.lrange("ledger", 0, -1), transfers)
        log = "".join(each.output for each in (*self._old_proxies, self._proxy))
        for each in self._tellers:
            left = [int(job) for job in self._store.lrange(f"jobs:{each.name}", 0, -1)]
            logged = log.count(f"An element of 'jobs:{each.name}' may be lost")
            yield from check_jobs(each.name, self._pushed, left, each.outcomes["pop"], logged)

    def _print(self) -> None:
        columns = ("transfer", "done"), ("transfer", "conflict"), ("transfer", "error"), ("pop", "done")
        print_table(
            ("Client", "Version", "Transfers", "Conflicts", "Errors", f"Jobs of {self._pushed}", "Errors"),
            *(
                (
                    each.name,
                    "".join(each.outcomes["version"]),
                    *(each.count(*column) for column in columns),
                    each.count("pop", "error"),
                )
                for each in self._tellers
            ),
        )
        for each in self._tellers:
            for loop, outcomes in each.outcomes.items():
                errors = (text.removeprefix("error ") for text in outcomes if text.startswith("error"))
                for text, times in Counter(text.partition(" (")[0] for text in errors).items():
                    print(f"{each.name}, {loop}: {times} x {text}")


def add_options(parser: Parser) -> None:
    parser.some_of("--clients", CLIENTS)
    parser.some_of("--faults", FAULTS)
    parser.number("--rounds", 2, "rounds per fault")
    parser.number("--timeout", 3, f"the proxy's --timeout, in seconds; the clients wait {MARGIN_S} s longer")
    parser.number("--outage", 13, "seconds of each outage; go-redis waits 11 s for a pop")
    parser.path("--packages", "directory with the client packages (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with ExitStack() as stack:
        trial, fault = Trial(options, directory, stack), "the start"
        try:
            for number in range(1, options.rounds + 1):
                for upcoming in options.faults:
                    trial.go_on(is_busy=number % 2 == 1)
                    print(f"Round {number}: {(fault := upcoming)}", flush=True)
                    trial.inject(fault)
            trial.go_on(is_busy=False)
        except TimeoutError as error:
            yield f"After {fault}: {error}"
        yield from trial.finish()
