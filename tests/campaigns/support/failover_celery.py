"""Celery with the settings of `examples/without-proxy.md`, while each node is killed once."""

import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final

from tests.campaigns.support.failover_clients import snippets, source_of
from tests.harness.nodes import Node, until
from tests.harness.programs import running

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
_COLLECTOR: Final = f"""
from tasks import double, result_of

print(sum(result_of(double, str(number), (number,), timeout=5) == 2 * number for number in range({TASKS})))
"""
IDLE_S: Final = 10.0
"""Seconds without a new result after which the worker counts as idle."""


def run_celery(nodes: Sequence[Node], directory: Path, packages: Path) -> Iterator[str]:
    """Submit `TASKS` tasks to one worker, and yield a message if any has no result in the end."""
    (directory / "tasks.py").write_text(source_of("celery") + snippets()["celery-result"] + _PROGRAM, "utf-8")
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
        first = _count_when_idle(finished)
        with running((python, "-c", _COLLECTOR), directory / "collector.log", directory) as collector:
            assert collector.stdout is not None
            until(lambda: collector.poll() is not None, "Celery's results are incomplete")
            correct = int(collector.stdout.read() or 0)
    print(
        f"celery: {correct} of {TASKS} tasks finished while each node was killed once; "
        f"{TASKS - first} of them were submitted again."
    )
    if correct < TASKS:
        yield f"celery: results are missing or wrong: {(directory / 'collector.log').read_text('utf-8')[-600:]}"
    if TASKS - first > len(nodes):
        yield "celery: more tasks were lost than the one per kill that the worker may have been fetching"


def _count_when_idle(finished: Callable[[], int]) -> int:
    """Return the number of results, once all tasks have one or the worker is idle."""
    count, changed_at = finished(), time.monotonic()
    while count < TASKS and time.monotonic() < changed_at + IDLE_S:
        time.sleep(0.5)
        if (latest := finished()) > count:
            count, changed_at = latest, time.monotonic()
    return count
