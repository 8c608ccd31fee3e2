"""Seeded hierarchies of classes with diamonds, mixins, constants and generic bases, as source text.

The text needs the name `Replicated`. With an empty class for it, plain Python says what each name means.
"""

from random import Random

NAMES = "a", "b", "c", "d", "E", "f", "g", "rows"

_HEAD = """from typing import ClassVar, Final, Generic, TypeVar
T = TypeVar("T")
class Mixin:
    c: int = 3
class C0(Replicated, Generic[T]):
    a: int = 1
    b: str = "b"
    rows: list[T] = []
"""
_LINES = [
    "a: int = {}",
    "a: float = {}.5",
    "a = {}",
    "b: str = '{}'",
    "c: int = {}",
    "d: list[int] = [{}]",
    "E: Final = ({},)",
    "f: Final[int] = {}",
    "g: ClassVar[int] = {}",
    "pass",
]


def hierarchy(seed):
    """Return source text whose last class is also named `Last`. Python may refuse the order of its bases."""
    random, source, generic = Random(seed), _HEAD, {"C0"}
    for index in range(1, random.randint(2, 6)):
        chosen = sorted(random.sample(range(index), min(index, random.randint(1, 2))), reverse=True)
        argument = random.choice(["", "", "[int]", "[str]", "[T]", "[list[T]]"])
        bases = [f"C{each}" + argument * (f"C{each}" in generic) for each in chosen]
        generic |= {f"C{index}"} if any("T" in each for each in bases) else set()
        if random.random() < 0.2:
            bases.insert(random.choice([0, len(bases)]), "Mixin")
        source += f"class C{index}({', '.join(bases)}):\n    {random.choice(_LINES).format(10 * index)}\n"
    return f"{source}Last = C{index}\n"
