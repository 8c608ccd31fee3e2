"""Sweeps over generated classes, at a cost per case that depends neither on their number nor on other tests."""

import gc

from typed_raft.objects import replicated

_CASES_PER_FREEZE = 10


def seeds(count, monkeypatch):
    """Yield the seeds of cases whose methods draw no random numbers."""
    monkeypatch.setattr(replicated, "global_generators", lambda _: [])  # each class would search all modules
    for seed in range(count):
        if not seed % _CASES_PER_FREEZE:
            gc.collect()
            gc.freeze()  # as in the worker: caches keep the records' classes, and a rollback searches all other objects
        yield seed
