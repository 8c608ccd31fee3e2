"""Hypothesis strategies for the source of a machine with one field of a random type, and a value of that type."""

from hypothesis import strategies as st

HEAD = """\
from collections import Counter, deque
from dataclasses import dataclass, field
from decimal import Decimal
from enum import Enum, IntEnum
from math import inf, nan
from typing import Annotated, Literal, NewType

class Side(Enum):
    BUY = "kupię"
    SELL = "$type"

class Level(IntEnum):
    LOW = 1

Name = NewType("Name", str)
"""
TAIL = """
@dataclass
class State:
    größe: {hint} = field(default_factory=lambda: {value})

@dataclass
class Echo:
    größe: {hint}

    def apply(self, state: State) -> {hint}:
        return self.größe
"""

TEXTS = (st.sampled_from(["$type", ":State", "dict", "ż"]) | st.text(max_size=3)).map(repr)
INTS = st.integers().map(repr)
FLOATS = st.floats(allow_nan=False, allow_infinity=False).map(repr)
KEYS = {"str": TEXTS, "Name": TEXTS, "int": INTS, "Side": st.sampled_from(["Side.BUY", "Side.SELL"])}
PLAIN = KEYS | {
    "float": FLOATS,
    "bool": st.booleans().map(repr),
    "bytes": st.binary(max_size=3).map(repr),
    "Literal['a', 2]": st.sampled_from(["'a'", "2"]),
}
DECIMALS = {"Decimal": st.decimals(allow_nan=False).map(repr)}
STAND_INS = {
    "float": FLOATS | INTS | st.sampled_from(["inf", "-inf", "nan", "True"]),
    "int": INTS | st.sampled_from(["True", "Level.LOW"]),
}
PLAIN_FORMS = "scalar", "optional", "list", "tuple", "pair", "dict", "dataclass"
OTHER_FORMS = "union", "subclass", "recursive", "deque", "Counter", "Annotated"


@st.composite
def programs(draw, *, is_plain=False, has_stand_ins=False):  # noqa: C901
    """`is_plain` keeps to what msgspec restores. A stand-in is a value such as an int in a float field."""
    definitions = []
    keys = KEYS if is_plain else KEYS | DECIMALS
    scalars = PLAIN | keys | (STAND_INS if has_stand_ins else {})

    def define(text):
        definitions.append(text.replace("@@", name := f"T{len(definitions)}"))
        return name

    def record(body, base=""):
        options = "" if base else draw(st.sampled_from(["", "slots=True"]))
        return define(f"@dataclass({options})\nclass @@({base}):\n    {body}\n")

    def joined(values, text):
        return st.lists(values, max_size=3).map(lambda each: text.format("".join(f"{one}, " for one in each)))

    def typed(depth):  # noqa: C901, PLR0911
        form = draw(st.sampled_from(PLAIN_FORMS if is_plain else PLAIN_FORMS + OTHER_FORMS)) if depth else "scalar"
        if form == "scalar":
            return draw(st.sampled_from(list(scalars.items())))
        (hint, values), (key, of_key) = typed(depth - 1), draw(st.sampled_from(list(keys.items())))
        counters = joined(st.builds("{}: {}".format, of_key, INTS), "Counter({{{}}})")
        match form:
            case "optional":
                return f"{hint} | None", values | st.just("None")
            case "list":
                return f"list[{hint}]", joined(values, "[{}]")
            case "tuple":
                return f"tuple[{hint}, ...]", joined(values, "({})")
            case "pair":
                return f"tuple[{hint}, {key}]", st.builds("({}, {})".format, values, of_key)
            case "dict":
                return f"dict[{key}, {hint}]", joined(st.builds("{}: {}".format, of_key, values), "{{{}}}")
            case "deque":
                return f"deque[{hint}]", joined(values, "deque([{}])") | joined(values, "deque([{}], 2)")
            case "Counter":
                return f"{'dict' if has_stand_ins else 'Counter'}[{key}{', int' * has_stand_ins}]", counters
            case "Annotated":
                return define(f"type @@ = Annotated[{hint}, []]\n"), values
        first = record(f"żółw: {hint}")
        firsts = values.map(f"{first}({{}})".format)
        if form == "dataclass":
            return first, firsts
        if form == "recursive":
            tree = st.recursive(firsts, lambda each: joined(each, "[{}]"), max_leaves=3)
            return define(f"type @@ = {first} | list[@@]\n"), tree
        second = record(f"żółw: {hint}") if form == "union" else record("more: int = 1", first)
        return f"{first} | {second}" if form == "union" else first, firsts | values.map(f"{second}({{}})".format)

    hint, values = typed(3)
    return "\n".join([HEAD, *definitions, TAIL.format(hint=hint, value=draw(values))])
