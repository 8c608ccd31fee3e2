"""Celery with the settings of `docs/connecting.md`, while each node is killed once."""

import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from benchmarks.support.failover_clients import running, source_of
from benchmarks.support.nodes import READY_TIMEOUT_S, Node, until

TASKS: Final = 1000

_PROGRAM: Final = """
import sys
import time

@app.task(name="double")
def double(number):
    return 2 * number

if __name__ == "__main__":
    for line in sys.stdin:
        for _ in range(100):
            try:
                double.apply_async((int(line),), task_id=line.strip())
                break
            except Exception as error:  # the task is idempotent, so the application sends it again
                print(repr(error), file=sys.stderr)
                time.sleep(0.1)
        else:
            sys.exit(1)
        print(flush=True)
"""


def run_celery(nodes: Sequence[Node], directory: Path, packages: Path) -> Iterator[str]:
    """Submit `TASKS` tasks to one worker, and yield a message if any has no result in the end."""
    (directory / "tasks.py").write_text(source_of("celery") + _PROGRAM, "utf-8")
    python = packages / "venv/bin/python"
    worker = (python, "-m", "celery", "-q", "-A", "tasks", "worker", "--pool", "solo", "--without-mingle")

    def finished() -> int:
        with nodes[0].endpoint.connect() as client:
            return len(client.keys("celery-task-meta-*"))

    with (
        running(worker, directory / "worker.log", directory),
        running((python, "tasks.py"), directory / "producer.log", directory) as producer,
    ):
        assert producer.stdin is not None
        assert producer.stdout is not None
        share = TASKS // (2 * len(nodes) + 1)
        for number in range(TASKS):
            step, rest = divmod(number, share)
            if number == 1:
                until(finished, "the Celery worker has not started")
            if step % 2 and not rest and step // 2 < len(nodes):
                nodes[step // 2].kill()
            elif step and not rest and step <= 2 * len(nodes):
                nodes[step // 2 - 1].start()
                nodes[step // 2 - 1].wait_until_serving()
            print(number, file=producer.stdin, flush=True)
            if not producer.stdout.readline():
                yield f"celery cannot submit tasks: {(directory / 'producer.log').read_text('utf-8')[-600:]}"
                return
        deadline = time.monotonic() + READY_TIMEOUT_S
        while finished() < TASKS and time.monotonic() < deadline:
            time.sleep(0.5)
    print(f"celery: {finished()} of {TASKS} tasks finished while each node was killed once.")
    with nodes[0].endpoint.connect() as client:
        results = client.mget([f"celery-task-meta-{number}" for number in range(TASKS)])
        if unfinished := [number for number, result in enumerate(results) if result is None]:
            yield (
                f"celery: tasks {unfinished[:20]} did not finish, and {client.hlen('unacked')} await redelivery; nodes "
                f"were killed before tasks {share}, {3 * share} and {5 * share}"
            )
