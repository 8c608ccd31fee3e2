"""The bank in PySyncObj, for `python -m benchmarks objects`. It runs in another environment, so it stands alone.

Three processes have a journal file each. The leader's process makes the calls, with 1 or 64 in flight.
"""

# mypy: ignore-errors
# ruff: noqa: ANN001, ANN201, ANN202  # PySyncObj has no types

import logging
import multiprocessing
import queue
import socket
import statistics
import sys
import tempfile
import time

from pysyncobj import SyncObj, SyncObjConf, replicated

ACCOUNTS = 1000
SETTINGS = {"defaults": {}, "1 ms ticks": {"autoTickPeriod": 0.001, "appendEntriesPeriod": 0.001}}
SETTINGS["no batching"] = {"appendEntriesUseBatch": False}


class Bank(SyncObj):
    """The class of the tutorial. It checks before it changes anything, because PySyncObj has no rollback."""

    def __init__(self, address, others, conf) -> None:
        super().__init__(address, others, conf)
        self.balances, self.transfers = {f"a{number}": 10**9 for number in range(ACCOUNTS)}, 0

    @replicated
    def transfer(self, source, target, amount):
        """Move money, and return the number of transfers so far."""
        if self.balances.get(source, 0) < amount:
            return None
        self.balances[source] -= amount
        self.balances[target] = self.balances.get(target, 0) + amount
        self.transfers += 1
        return self.transfers


def _load(bank, in_flight):
    done, latencies, started = queue.SimpleQueue(), [], time.monotonic()

    def send():
        number, sent_at = len(latencies), time.monotonic()
        source, target = f"a{number % ACCOUNTS}", f"a{(number + 1) % ACCOUNTS}"
        bank.transfer(source, target, 1, callback=lambda _, error: done.put((time.monotonic() - sent_at, error)))

    for _ in range(in_flight):
        send()
    while (elapsed_s := time.monotonic() - started) < 2:
        latency_s, error = done.get(timeout=30)
        if not error:
            latencies.append(latency_s)
        send()
    return len(latencies) / elapsed_s, 1000 * statistics.median(latencies)


def _node(address, addresses, name, directory, is_measuring, is_finished):
    logging.disable()  # followers that fall behind would flood the output
    conf = SyncObjConf(
        journalFile=f"{directory}/{address}", fullDumpFile=f"{directory}/{address}.dump", **SETTINGS[name]
    )
    bank = Bank(address, [each for each in addresses if each != address], conf)
    while not is_finished.wait(1):
        if bank.isReady() and bank.getStatus()["state"] == 2 and is_measuring.acquire(block=False):
            for in_flight in 1, 64:
                runs = [_load(bank, in_flight) for _ in range(int(sys.argv[1]))]
                rate, latency_ms = map(statistics.median, zip(*runs, strict=True))
                print(f"| {name} | {in_flight} | {rate:,.0f} | {latency_ms:.2f} |", flush=True)
            is_finished.set()


def _free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def main():
    """Print a row for each configuration and number of calls in flight."""
    print("\n| PySyncObj | In flight | Per second | Median latency, ms |\n|---|---|---|---|", flush=True)
    for name in SETTINGS:
        addresses, is_finished = [_free_address() for _ in range(3)], multiprocessing.Event()
        with tempfile.TemporaryDirectory() as directory:
            shared = addresses, name, directory, multiprocessing.Lock(), is_finished
            nodes = [multiprocessing.Process(target=_node, args=(each, *shared), daemon=True) for each in addresses]
            for node in nodes:
                node.start()
            is_finished.wait(60 + 4 * int(sys.argv[1]))
            for node in nodes:
                node.kill()
                node.join()


if __name__ == "__main__":
    main()
