"""Eight clients transfer money between the accounts of a replicated object while nodes are killed, frozen and cut off.

The total must never change, each call that returned must have taken effect once, and no outcome may be unknown.
"""

import random
import threading
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Final

import typed_raft
from tests.harness.bank import Bank, OverdrawnError
from tests.harness.faults import Faults
from tests.harness.links import relayed
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser

CLIENTS: Final = 8
ACCOUNTS: Final = tuple(f"a{number}" for number in range(10))
BALANCE: Final = 100
FAULTS: Final = ("kill", "stop", "freeze", "cut-off")


class Teller:
    """A client that records what its calls returned. Any exception but `OverdrawnError` fails the campaign."""

    def __init__(self, addresses: Sequence[str], seed: int) -> None:
        self._addresses: Final = addresses
        self._random: Final = random.Random(seed)
        self.numbers: Final[list[int]] = []
        self.moved: Final = Counter[str]()
        self.totals: Final = Counter[int]()

    def run(self, stop: threading.Event) -> None:
        """Transfer money and read the total until `stop` is set."""
        with typed_raft.connect(self._random.sample(self._addresses, 3), failover_timeout_s=60) as store:
            bank = Bank.open(store, "main")
            while not stop.is_set():
                (source, target), amount = self._random.sample(ACCOUNTS, 2), self._random.randint(1, 30)
                with suppress(OverdrawnError):
                    self.numbers.append(bank.transfer(source, target, amount))
                    self.moved.update({source: -amount, target: amount})
                if self._random.random() < 0.1:
                    self.totals[bank.total()] += 1


def add_options(parser: Parser) -> None:
    parser.number("--faults", 30, "number of faults, two in three of them on the leader")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    stop = threading.Event()
    with (
        relayed() as links,
        Nodes(directory, links.endpoints, ("--objects", "tests.harness.bank")) as nodes,
        typed_raft.connect(nodes.addresses, failover_timeout_s=60) as store,
        ThreadPoolExecutor(CLIENTS) as pool,
    ):
        bank, tellers = Bank.open(store, "main"), [Teller(nodes.addresses, seed) for seed in range(CLIENTS)]
        for account in ACCOUNTS:
            bank.deposit(account, BALANCE)
        jobs = [pool.submit(teller.run, stop) for teller in tellers]
        try:
            for number in range(options.faults):
                victim = nodes.leader() if number % 3 else nodes.followers()[0]
                Faults(nodes, links).inject(FAULTS[number % len(FAULTS)], victim, seconds=1.5)
                time.sleep(0.3)
        finally:
            stop.set()
        errors = [repr(error) for each in jobs if (error := each.exception())]
        numbers = sorted(number for teller in tellers for number in teller.numbers)
        totals = sum((teller.totals for teller in tellers), Counter[int]())
        expected = {account: BALANCE + sum(teller.moved[account] for teller in tellers) for account in ACCOUNTS}
        verdicts = {
            f"the total was constant in {totals.total():,} reads": set(totals) == {BALANCE * len(ACCOUNTS)},
            f"each of {len(numbers):,} transfers took effect once": numbers == list(range(1, bank.transfers + 1)),
            "the balances match the calls that returned": bank.balances == expected,
            f"no call failed or had an unknown outcome in {options.faults} faults {' '.join(errors)}": not errors,
        }
    print(*(text for text, holds in verdicts.items() if holds), sep="\n")
    yield from (f"expected that {text}" for text, holds in verdicts.items() if not holds)
