"""The part `defaults` of the campaign `job-queues`: the same outages for the proxy and for a frozen Redis."""

import os
import random
import signal
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from itertools import count, islice, product
from pathlib import Path
from typing import Final

from tests.campaigns.support.known_harms import unexplained
from tests.campaigns.support.recipes import require_libraries
from tests.campaigns.support.tutorials import Application, job_name
from tests.harness.nodes import Endpoint, Node, Nodes
from tests.harness.programs import redis_server
from tests.harness.proxy import Proxy
from tests.harness.runner import print_table

BACKLOG: Final = 20
LATE_JOBS: Final = 3
"""The numbers of jobs that a busy worker gets before an outage, and that every worker gets at its start."""
START_S: Final = 120.0
PAUSE_S: Final = 65.0
"""Maximum seconds for which a round waits for earlier jobs. BullMQ retries within 60 s, and fails a job that stalls in
a second outage.
"""
RECOVERY_S: Final = 100.0
"""Maximum seconds for all jobs after the last outage. Laravel takes a reserved job again after 90 s."""
STORES: Final = ("cluster", "redis")
LOADS: Final = ("busy", "idle")


class Trial:
    """The applications on both stores, and their jobs so far."""

    def __init__(self, stack: ExitStack, options: Namespace, directory: Path) -> None:
        self._nodes: Final = stack.enter_context(Nodes(directory))
        ports = {"cluster": stack.enter_context(Proxy(self._nodes)).port}
        ports["redis"] = stack.enter_context(redis_server(directory, is_durable=True))
        with Endpoint(port=ports["redis"]).connect() as client:
            self._redis_pid: Final = client.info()["process_id"]
        self._holds: Final = [directory / f"{store}-busy" / "hold" for store in STORES]
        self._pairs: Final = {
            (library, store): [
                Application(stack, library, directory / f"{store}-{load}", options.packages, ports[store], db)
                for db, load in enumerate(LOADS)
            ]
            for library, store in product(options.libraries, STORES)
        }
        self._jobs: Final = {each: dict[str, int]() for pair in self._pairs.values() for each in pair}
        """The jobs of each application, with the length of the outage for which they were submitted."""
        self._successes: Final = {each: set[str]() for each in self._jobs}
        self._names: Final = map(job_name, count())
        self._outages: Final[list[int]] = []

    def _wait(self, is_done: Callable[[Application], object], seconds: float) -> list[Application]:
        """Supervise the workers until all are done or the time is over. Return those that are not done."""
        ends_at, late = time.monotonic() + seconds, list(self._jobs)
        while (late := [each for each in late if not is_done(each)]) and (left_s := ends_at - time.monotonic()) > 0:
            for each in self._jobs:
                each.supervise()
            time.sleep(min(1, left_s))
        return late

    def _submit(self, applications: Iterable[Application], number: int, outage_s: int) -> set[str]:
        jobs = list(islice(self._names, number))
        for each in applications:
            each.submit(jobs)
            self._jobs[each] |= dict.fromkeys(jobs, outage_s)
        return set(jobs)

    def _has_completed(self, application: Application) -> bool:
        """Return True if each job was refused or has succeeded. Successes are kept here, because results expire."""
        self._successes[application] |= application.successes()
        return self._jobs[application].keys() <= self._successes[application] | application.listed("refused")

    def warm_up(self) -> None:
        """Wait until every worker has completed a job."""
        self._submit(self._jobs, 1, 0)
        if late := self._wait(self._has_completed, START_S):
            raise TimeoutError(f"no job has completed in {', '.join(str(each.directory) for each in late)}")

    def run_round(self, outage_s: int) -> None:
        """Freeze both stores while the busy workers are in their backlog, and all producers are adding jobs."""
        self._wait(self._has_completed, PAUSE_S)
        for hold in self._holds:
            hold.touch()
        busy = [pair[0] for pair in self._pairs.values()]
        jobs = self._submit(busy, BACKLOG, outage_s)
        self._wait(lambda each: each not in busy or (each.runs().keys() & jobs and each.listed("accepted") >= jobs), 30)
        followers = self._nodes.followers()
        victims = [self._nodes.leader(), followers[0]] if len(self._outages) % 2 else followers
        for hold in self._holds:
            hold.unlink()
        time.sleep(random.uniform(0.1, 0.5))
        self._signal(victims, signal.SIGSTOP)
        self._submit(self._jobs, LATE_JOBS, outage_s)
        self._wait(lambda _: False, outage_s)
        self._signal(victims, signal.SIGCONT)
        self._nodes.leader()
        self._outages.append(outage_s)
        print(f"Outage {len(self._outages)}, of {outage_s} s, is over.", flush=True)

    def _signal(self, victims: Sequence[Node], number: signal.Signals) -> None:
        self._nodes.elections.end()
        os.kill(self._redis_pid, number)
        for node in victims:
            node.signal(number)

    def _harms(self, applications: Iterable[Application], outage_s: int) -> Counter[str]:
        harms = Counter[str]()
        for each in applications:
            jobs = {job for job, seconds in self._jobs[each].items() if seconds == outage_s}
            finished, runs, refused = each.finished() & jobs, each.runs(), each.listed("refused") & jobs
            harms.update(
                lost=len(jobs - refused - finished),
                repeated=sum(runs[job] > 1 for job in jobs),
                failed=len(finished - self._successes[each]),
                refused=len(refused),
            )
        return +harms

    def compare(self) -> Iterator[str]:
        """Wait for the remaining jobs, print the table, and yield each harm of the cluster that is unexplained."""
        self._wait(self._has_completed, RECOVERY_S)
        lengths, results = sorted(set(self._outages)), dict[tuple[str, str], dict[int, Counter[str]]]()
        rows: list[Sequence[object]] = [("library", "store", *(f"{each} s" for each in lengths), "worker exits")]
        for names, pair in self._pairs.items():
            results[names] = {outage_s: self._harms(pair, outage_s) for outage_s in lengths}
            harms = results[names].values()
            cells = (", ".join(f"{number} {kind}" for kind, number in each.items()) or "-" for each in harms)
            rows.append((*names, *cells, sum(each.starts - 1 for each in pair)))
        print(f"Each library had {BACKLOG + 2 * LATE_JOBS} jobs in each of {len(self._outages)} outages.")
        print_table(*rows)
        for (library, store), by_outage in results.items():
            if store == "cluster":
                yield from unexplained(library, by_outage, sum(results[library, "redis"].values(), Counter[str]()))


def run_defaults(options: Namespace, directory: Path) -> Iterator[str]:
    """Run the outages of `options`, and yield a message for each failure."""
    require_libraries(options.libraries, options.packages)
    with ExitStack() as stack:
        trial = Trial(stack, options, directory)
        trial.warm_up()
        for outage_s in options.outages:
            trial.run_round(outage_s)
        yield from trial.compare()
