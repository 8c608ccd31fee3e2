"""Eight clients transfer money between the accounts of a replicated object while nodes are killed, paused and cut off.

The total must never change, each call that returned must have taken effect once, and no outcome may be unknown.
"""

import random
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final

import typed_raft
from tests.harness.bank import Bank, OverdrawnError
from tests.harness.command_line import benchmark_parser
from typed_raft.testing import LocalCluster

CLIENTS: Final = 8
ACCOUNTS: Final = tuple(f"a{number}" for number in range(10))
BALANCE: Final = 100
FAULTS: Final = ("kill", "stop", "pause", "cut_off")


class Teller:
    """A client that records what its calls returned. Any exception but `OverdrawnError` fails the benchmark."""

    def __init__(self, addresses: tuple[str, ...], seed: int) -> None:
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


def inject(cluster: LocalCluster, number: int) -> None:
    """Cause one fault, in two of three cases on the leader, and repair it."""
    node, fault = cluster.leader() if number % 3 else cluster.followers()[0], FAULTS[number % len(FAULTS)]
    getattr(node, fault)()
    time.sleep(1.5)
    {"pause": node.resume, "cut_off": node.heal}.get(fault, node.restart)()
    cluster.wait_until_serving()
    time.sleep(0.3)


def main() -> int:
    """Run the faults, and print the verdicts."""
    parser = benchmark_parser("object-faults", __doc__)
    parser.add_argument("--faults", type=int, default=30, metavar="N", help="number of faults (default: 30)")
    faults, stop = parser.parse_args().faults, threading.Event()
    with (
        LocalCluster(objects=[Bank]) as cluster,
        typed_raft.connect(cluster.addresses, failover_timeout_s=60) as store,
        ThreadPoolExecutor(CLIENTS) as pool,
    ):
        bank, tellers = Bank.open(store, "main"), [Teller(cluster.addresses, seed) for seed in range(CLIENTS)]
        for account in ACCOUNTS:
            bank.deposit(account, BALANCE)
        running = [pool.submit(teller.run, stop) for teller in tellers]
        try:
            for number in range(faults):
                inject(cluster, number)
        finally:
            stop.set()
        errors = [repr(error) for each in running if (error := each.exception())]
        numbers = sorted(number for teller in tellers for number in teller.numbers)
        totals = sum((teller.totals for teller in tellers), Counter[int]())
        expected = {account: BALANCE + sum(teller.moved[account] for teller in tellers) for account in ACCOUNTS}
        verdicts = {
            f"the total was constant in {totals.total():,} reads": set(totals) == {BALANCE * len(ACCOUNTS)},
            f"each of {len(numbers):,} transfers took effect once": numbers == list(range(1, bank.transfers + 1)),
            "the balances match the calls that returned": bank.balances == expected,
            f"no call failed or had an unknown outcome in {faults} faults {' '.join(errors)}": not errors,
        }
    for text, holds in verdicts.items():
        print(f"{'ok' if holds else 'FAILED'}: {text}")
    return 0 if all(verdicts.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
