"""Accounts, each a replicated object, pay each other by `call_on` while nodes are killed, stopped, frozen and cut off.

Every tenth fault kills and restarts all nodes. Each transfer must arrive once and in its sender's order, a refused one
must not arrive, and the sum of the balances must not change. The sum must also survive undos during further transfers.
With `--downgrade`, all nodes then restart with the code of that checkout while calls are pending, and it must deliver
them.
"""

import json
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from random import Random
from threading import Event
from typing import Final

import typed_raft
from protocol.objects import pause_key
from tests.campaigns.support import accounts
from tests.campaigns.support.accounts import OPENING_BALANCE, Account
from tests.harness.archiver import ArchiverProcess
from tests.harness.faults import RESTART_ALL, Faults
from tests.harness.links import relayed
from tests.harness.nodes import Nodes, run_command, until
from tests.harness.runner import Parser
from typed_raft.objects.caller.exchanges import Client

FAULTS: Final = ("kill", "stop", "freeze", "cut-off")
FAULT_S: Final = 1.5
TRANSFERS_PER_CALL: Final = 10


class Payer:
    """A client that orders random transfers."""

    def __init__(self, store: Client, count: int, seed: int) -> None:
        self.accounts: Final = [Account.open(store, str(number)) for number in range(count)]
        self.ordered = 0
        self.sent: Final = Counter[tuple[str, int]]()
        """The target and the number of each transfer that was not refused."""
        self._random: Final = Random(seed)

    def pay(self) -> None:
        """Let one account pay a few others, some of them several times."""
        source, *targets = self._random.choices(self.accounts, k=4)
        numbers = range(self.ordered, self.ordered + TRANSFERS_PER_CALL)
        chosen = {number: self._random.choice(targets).object_name for number in numbers}
        self.ordered = numbers.stop
        sent = source.pay_each([(name, self._random.randrange(1, 150), number) for number, name in chosen.items()])
        self.sent.update((chosen[number], number) for number in sent)

    def pay_until(self, stop: Event) -> None:
        """Pay without a long pause, so that calls are pending at most faults."""
        while not stop.wait(0.02):
            self.pay()

    def pending(self) -> int:
        """Return the number of calls that have not been delivered."""
        return sum(len(each.list_timers(limit=10**6)) for each in self.accounts)

    def problems(self, *, after_undo: bool = False) -> Iterator[str]:
        """Wait for the pending calls, and compare the accounts with the transfers."""
        until(lambda: not self.pending(), "calls are still pending")
        arrived = Counter({(e.object_name, n): count for e in self.accounts for n, count in dict(e.arrivals).items()})
        if after_undo:  # it has taken some transfers back, on both sides if the sum is right
            self.sent.subtract(self.sent - arrived)
        total = sum(each.balance for each in self.accounts)
        print(f"{self.ordered:,} transfers, {self.sent.total():,} sent, {arrived.total():,} arrived; sum {total:,}")
        if arrived != self.sent:
            yield f"{(self.sent - arrived).total()} transfers are lost, and {(arrived - self.sent).total()} are surplus"
        if total != OPENING_BALANCE * len(self.accounts):
            yield f"the sum of the balances has become {total}"
        if overtaken := sum(each.overtaken for each in self.accounts):
            yield f"{overtaken} transfers arrived after a later one of the same sender"


def undo_under_load(nodes: Nodes, payer: Payer, count: int) -> Iterator[str]:
    """Put all accounts back to a recent entry several times, while the transfers go on."""
    archive = nodes.directory / "archive"
    for each in payer.accounts:  # an undo leaves an object alone that did not exist yet
        each.create()
    with closing(ArchiverProcess(archive, nodes.all[0].name)) as archiver, ThreadPoolExecutor(1) as pool:
        archiver.start()
        archiver.wait_until_complete(0)
        for number in range(count):
            paying = pool.submit(payer.pay_until, stop := Event())
            try:
                time.sleep(1)
                index = nodes.leader().info()["applied_index"]
                archiver.wait_until_complete(int(time.time() * 1000) + 1000)
                run_command("import", archive, nodes.leader().name, "--until", index, "--replace")
            finally:
                stop.set()
            paying.result()
            print(f"Undo {number + 1}, to entry {index}")
            yield from payer.problems(after_undo=True)


def restart_from(checkout: Path, nodes: Nodes, faults: Faults) -> None:
    """Restart all nodes with the code of a checkout."""
    for node in nodes.all:
        node.run_from(checkout)
    with faults.applied(RESTART_ALL, nodes.leader()):
        pass


def add_options(parser: Parser) -> None:
    """Add the numbers of accounts, faults and undos, and the older release."""
    parser.number("--accounts", 100, "number of accounts")
    parser.number("--faults", 30, "number of faults")
    parser.number("--undos", 3, "number of undos")
    parser.number("--seed", 1, "seed of the transfers")
    parser.add_argument("--downgrade", metavar="CHECKOUT", type=Path, help="end with this checkout of release 0.6.0")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    """Cause the faults, two of three on the leader, and then check the accounts."""
    with (
        relayed() as links,
        Nodes(directory, links.endpoints, ("--objects", accounts.__file__), checkout=options.downgrade) as nodes,
        typed_raft.connect(nodes.addresses, failover_timeout_s=90) as store,
        ThreadPoolExecutor(1) as pool,
    ):
        payer, faults, began = Payer(store, options.accounts, options.seed), Faults(nodes, links), time.monotonic()
        if options.downgrade:  # that release has created the cluster, so that it knows the data version
            restart_from(Path(__file__).parents[2], nodes, faults)
        paying = pool.submit(payer.pay_until, stop := Event())
        try:
            for number in range(options.faults):
                time.sleep(0.3)
                fault = RESTART_ALL if number % 10 == 4 else FAULTS[number % len(FAULTS)]
                with faults.applied(fault, nodes.leader() if number % 3 else nodes.followers()[0]):
                    time.sleep(FAULT_S)
                print(f"{time.monotonic() - began:4.0f} s: fault {number + 1}, {fault}; {payer.ordered:,}", flush=True)
        finally:
            stop.set()
        paying.result()
        yield from payer.problems()
        yield from undo_under_load(nodes, payer, options.undos)
        if options.downgrade:
            transfers = [(each.object_name, 0, number) for number, each in enumerate(payer.accounts, payer.ordered)]
            with store.pipeline() as transaction:
                transaction.execute_command("OCALL", "object:Account:0", "pay_each", json.dumps([transfers]))
                transaction.set(pause_key("Account"), "campaign")  # release 0.6.0 ignores it
                transaction.execute()
            payer.sent.update((name, number) for name, _, number in transfers)
            print(f"Pending at the downgrade: {payer.pending():,} calls")
            restart_from(options.downgrade, nodes, faults)
            yield from payer.problems()
