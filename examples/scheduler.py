"""A scheduler without a server: three copies of this file are the cluster. Kill any one, and the jobs keep running.

python scheduler.py data1 127.0.0.1:7001 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003  # likewise for 7002 and 7003
"""

import sys
import time
from contextlib import suppress
from dataclasses import dataclass

import typed_raft
from typed_raft import Map, Replicated, command


@dataclass
class Job:
    """A periodic job."""

    every_s: float
    due_at: float = 0.0
    runs: int = 0


class Schedule(Replicated):
    """The jobs by name."""

    jobs: Map[str, Job]

    @command
    def add(self, name: str, every_s: float) -> None:
        """Add a job, unless it exists."""
        self.jobs.setdefault(name, Job(every_s))

    @command
    def claim(self) -> tuple[str, int] | None:
        """Return the name and run number of a job that is due. No two callers get the same run."""
        for name, job in self.jobs.items():
            if job.due_at <= time.time():  # a method runs only on the leader, so it may read the clock
                job.due_at, job.runs = time.time() + job.every_s, job.runs + 1
                return name, job.runs
        return None


if __name__ == "__main__":  # the node imports this file too
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    data, me, cluster = sys.argv[1:]
    with suppress(KeyboardInterrupt), typed_raft.Node(data, address=me, cluster=cluster, objects=[Schedule]) as node:
        schedule = Schedule.open(node.connect(failover_timeout_s=60), "main")
        schedule.add("report", every_s=1)
        while True:
            with suppress(typed_raft.UnavailableError, typed_raft.UnknownOutcomeError):  # two copies are down
                if claimed := schedule.claim():  # if this copy dies now, the run is lost
                    print(f"{me} runs {claimed[0]} {claimed[1]}", flush=True)
            time.sleep(0.1)
