"""A union of any number of kinds that all contain that union. From five on, its description is folded."""

from tests.typed_raft.objects.seeded_families import load

_SOURCE = """from __future__ import annotations
from dataclasses import dataclass, field
from typed_raft import *
{classes}
Step = Task | {union}
def to_ms(seconds: int) -> int: return 1000 * seconds
def same(step: K0) -> K0: return step
class Project(Replicated, migrations=[{migrations}]):
    title: str = "builds"
    flows: Map[str, Step]
    @command
    def put(self, name: str, flow: Step) -> None: self.flows[name] = flow
    @command
    def put_later(self, name: str, flow: Step) -> None: self.call_later(1, self.put, name, flow)
    @query
    def get(self, name: str) -> Step: return self.flows[name]
"""


def workflows(kinds, migrations="", *, task="wait: int", first="steps: list[Step]"):
    """Return a module with `Project`, `Task`, and `K0`, `K1` and so on. `first` declares the last field of `K0`."""
    classes = f"@dataclass\nclass Task:\n    {task}\n" + "".join(
        f"@dataclass\nclass K{at}:\n    times: int\n    {'steps: list[Step]' if at else first}\n" for at in range(kinds)
    )
    union = " | ".join(f"K{at}" for at in range(kinds))
    return load(_SOURCE.format(classes=classes, union=union, migrations=migrations))


def nested(module, kinds, wait):
    """Return a flow in which each kind holds a task and the next kind."""
    flow = module.Task(wait)
    for at in reversed(kinds):
        flow = getattr(module, f"K{at}")(at, [module.Task(wait), flow])
    return flow
