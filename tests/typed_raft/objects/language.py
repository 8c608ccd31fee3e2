"""The constructs of `typing`, `collections`, `enum` and the built-ins, as source text. It knows nothing of the product.

In a construct's texts, `<T>` and `<V>` are the type and a value of its part, and `<N>` makes a name unique.
"""

import builtins
import collections
import collections.abc
import enum
import sys
import types
import typing
from typing import NamedTuple

HEAD = """import collections, collections.abc, dataclasses, enum, re, io, typing
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from zoneinfo import ZoneInfo
"""


class Construct(NamedTuple):
    """An annotation, a value of it, and the statements that they need. `hashes` says that its part needs a hash."""

    annotation: str
    value: str
    statements: str = ""
    hashes: bool = False


def _record(head, field="part: <T>", value="R<N>(<V>)", annotation="R<N>"):
    return Construct(annotation, value, f"{head}:\n    {field}\n")


_DATACLASS = "@dataclasses.dataclass(frozen=True)\nclass R<N>"
_TYPED_DICT = "class R<N>(typing.TypedDict)"
_ENTRY = "{'part': <V>}"

PLAIN = {
    "list": Construct("list[<T>]", "[<V>]"),
    "dict": Construct("dict[str, <T>]", "{'ä': <V>}"),
    "str": Construct("str", "'Zoë'"),
    "bytes": Construct("bytes", "b'\\xff'"),
    "int": Construct("int", "7"),
    "float": Construct("float", "1.5"),
    "record": _record("@dataclasses.dataclass\nclass R<N>"),
    "pairs": Construct("list[tuple[<T>, int]]", "[(<V>, 1)]"),
    "tuple": Construct("tuple[int, <T>]", "(1, <V>)"),
    "Enum": Construct("E<N>", "E<N>.B", "E<N> = enum.Enum('E<N>', {'A': 'a', 'B': 'b'})\n"),
}
"""The constructs to which advice may lead."""

_LEAVES = {
    "bool": "True",
    "bytearray": "bytearray(b'a')",
    "memoryview": "memoryview(b'a')",
    "complex": "1j",
    "range": "range(3)",
    "slice": "slice(3)",
    "type": "int",
    "object": "[1]",
    "None": "None",
    "Exception": "Exception",
    "Decimal": "Decimal('1.50')",
    "date": "date(2027, 1, 2)",
    "timedelta": "timedelta(1)",
    "datetime": "datetime(2027, 3, 1, 20, tzinfo=ZoneInfo('Europe/Berlin'))",
    "collections.UserString": "collections.UserString('a')",
    "collections.Counter[str]": "collections.Counter('aab')",
    "typing.Counter[int]": "collections.Counter([1, 1])",
    "collections.abc.Buffer": "b'a'",
    "typing.Any": "{'a': [1.5]}",
    "typing.Text": "'a'",
    "typing.AnyStr": "'a'",
    "typing.LiteralString": "'a'",
    "typing.Literal['a', 1, None]": "1",
    "typing.Literal[True]": "True",
    "typing.Literal[b'a']": "b'a'",
    "typing.Callable[[int], str]": "str",
    "collections.abc.Callable[..., str]": "str",
    "typing.Callable[typing.Concatenate[int, ...], str]": "str",
    "typing.Type[int]": "int",
    "typing.Pattern[str]": "re.compile('a')",
    "typing.Match[str]": "None",
    "typing.TypeGuard[int]": "True",
    "typing.TypeIs[int]": "True",
    "tuple[()]": "()",
    **{f"typing.{name}": "None" for name in ("Never", "NoReturn", "IO[str]", "TextIO", "BinaryIO")},
    **{f"typing.{name}": "1" for name in typing.__all__ if name.startswith("Supports")},
    **{f"{home}.{name}": "()" for home in ("typing", "collections.abc") for name in ("Hashable", "Sized")},
}
_MAPPINGS = {
    "dict typing.Dict typing.Mapping typing.MutableMapping": "dict",
    "collections.abc.Mapping collections.abc.MutableMapping": "dict",
    "collections.OrderedDict typing.OrderedDict": "collections.OrderedDict",
    "collections.defaultdict typing.DefaultDict": "(lambda it: collections.defaultdict(list, it))",
    "collections.ChainMap typing.ChainMap": "collections.ChainMap",
    "collections.UserDict": "collections.UserDict",
    "frozendict" * hasattr(builtins, "frozendict"): "frozendict",
}
_ABSTRACT_LISTS = (
    "Sequence MutableSequence Collection Iterable Reversible Container Iterator KeysView ValuesView MappingView "
    "Generator Awaitable AsyncIterable AsyncIterator AsyncGenerator"
)
_SEQUENCES = {
    "list typing.List typing.ContextManager typing.AsyncContextManager": "list",
    " ".join(f"{home}.{it}" for home in ("typing", "collections.abc") for it in _ABSTRACT_LISTS.split()): "list",
    "collections.deque typing.Deque": "collections.deque",
    "collections.UserList": "collections.UserList",
}
_SETS = {
    "set typing.Set typing.AbstractSet typing.MutableSet collections.abc.Set collections.abc.MutableSet": "set",
    "frozenset typing.FrozenSet": "frozenset",
}
_ENUMS = {
    "Enum": ("(1, 2)", "'b'"),
    "IntEnum": ("enum.auto()", "enum.auto()"),
    "StrEnum": ("enum.auto()", "enum.auto()"),
    "Flag": ("1", "2"),
    "IntFlag": ("1", "2"),
}


def _each(table):
    return [(name, maker) for names, maker in table.items() for name in names.split()]


def _enum(base, first, second, annotation="E<N>", value="E<N>.B"):
    return Construct(annotation, value, f"class E<N>({base}):\n    A = {first}\n    B = {second}\n")


def _subclass(base, argument, annotation):
    return Construct(annotation, f"S<N>({argument})", f"class S<N>({base}): pass\n", "set" in base)


CONSTRUCTS = [
    *PLAIN.values(),
    *(Construct(*each) for each in _LEAVES.items()),
    *(Construct(f"{name}[str, <T>]", f"{maker}({{'ä': <V>}})") for name, maker in _each(_MAPPINGS)),
    *(Construct(f"{name}[<T>]", f"{maker}([<V>])") for name, maker in _each(_SEQUENCES)),
    *(Construct(f"{name}[<T>]", f"{maker}([<V>])", hashes=True) for name, maker in _each(_SETS)),
    *(Construct(f"{home}.ItemsView[str, <T>]", "[<V>]") for home in ("typing", "collections.abc")),
    *(Construct(f"{home}.Coroutine[None, None, <T>]", "[<V>]") for home in ("typing", "collections.abc")),
    Construct("dict[<T>, int]", "{<V>: 1}", hashes=True),
    Construct("tuple[<T>, ...]", "(<V>,)"),
    Construct("typing.Tuple[<T>, str]", "(<V>, 'a')"),
    Construct("tuple[int, *tuple[<T>, ...]]", "(1, <V>)"),
    Construct("tuple[int, typing.Unpack[tuple[<T>, ...]]]", "(1, <V>)"),
    Construct("typing.Optional[<T>]", "<V>"),
    Construct("typing.Union[<T>, str]", "<V>"),
    Construct("typing.Union[list[int], <T>]", "<V>"),
    Construct("typing.Annotated[<T>, 'note']", "<V>"),
    # enums
    *(_enum(f"enum.{base}", *values) for base, values in _ENUMS.items()),
    _enum("float, enum.ReprEnum", "0.5", "1.5"),
    _enum("enum.Flag", "1", "2", value="E<N>.A | E<N>.B"),
    _enum("enum.IntFlag, boundary=enum.FlagBoundary.KEEP", "1", "2", value="E<N>(8)"),
    _enum("enum.Enum", "enum.nonmember(1)", "enum.member(2)"),
    _enum("enum.StrEnum", "'a'", "'b'", "typing.Literal[E<N>.B]"),
    _enum("enum.IntEnum", "1", "2", "typing.Literal[E<N>.B, 'a', None]"),
    _enum("enum.StrEnum", "'a'", "'b'", "str"),
    # aliases and type parameters
    Construct("A<N>", "<V>", "type A<N> = <T>\n"),
    Construct("A<N>", "<V>", "A<N>: typing.TypeAlias = <T>\n"),
    Construct("A<N>", "<V>", "A<N> = typing.TypeAliasType('A<N>', typing.ForwardRef('B<N>'))\nB<N> = <T>\n"),
    Construct("A<N>", "<V>", "A<N> = typing.NewType('A<N>', <T>)\n"),
    Construct("A<N>[<T>, str]", "('7', <V>)", "type A<N>[V, K] = tuple[K, V]\n"),
    Construct("A<N>[int]", "(1, <V>)", "type A<N>[K, V = <T>] = tuple[K, V]\n"),
    Construct("A<N>[int, <T>]", "(1, <V>)", "type A<N>[*Ts] = tuple[*Ts]\n"),
    Construct("A<N>", "[[<V>]]", "type A<N> = list[A<N>] | list[list[<T>]]\n"),
    Construct("A<N>", "<V>", "A<N> = typing.TypeVar('A<N>', bound=<T>)\n"),
    Construct("tuple[*A<N>]", "(1,)", "A<N> = typing.TypeVarTuple('A<N>')\n"),
    Construct("typing.Callable[A<N>, str]", "str", "A<N> = typing.ParamSpec('A<N>')\n"),
    Construct("P<N>", "1", "class P<N>(typing.Protocol):\n    real: int\n"),
    # records
    _record(_DATACLASS),
    _record(_DATACLASS, "part: typing.Final[<T>]\n    limit: typing.ClassVar[int] = 3"),
    _record(_DATACLASS, "part: <T>\n    next: typing.Self | None = None", "R<N>(<V>, R<N>(<V>))"),
    _record(_DATACLASS, "part: <T>\n    date: date | None = None", "R<N>(<V>, date(2027, 1, 1))"),
    _record(_DATACLASS, "part: list[<T>]\n    def list(self): pass", "R<N>([<V>])"),
    _record(_DATACLASS + "[X]", "part: X", annotation="R<N>[<T>]"),
    _record(_DATACLASS + "[X = <T>]", "part: X"),
    _record(_DATACLASS + "[Y, X]", "part: X\n    other: Y", "R<N>(<V>, '7')", "R<N>[str, <T>]"),
    Construct(
        "R<N>[str]",
        "R<N>(<V>, '7')",
        "X<N> = typing.TypeVar('X<N>')\n@dataclasses.dataclass\nclass B<N>(typing.Generic[X<N>]):\n    part: X<N>\n"
        "@dataclasses.dataclass\nclass R<N>(B<N>[<T>], typing.Generic[X<N>]):\n    other: X<N>\n",
    ),
    _record("class R<N>(typing.NamedTuple)"),
    _record("class R<N>[X](typing.NamedTuple)", "part: X", annotation="R<N>[<T>]"),
    Construct("R<N>", "R<N>(1)", "R<N> = collections.namedtuple('R<N>', 'part')\n"),
    *(
        _record(_TYPED_DICT, f"part: {form}", _ENTRY)
        for form in ("<T>", "typing.Required[<T>]", "typing.NotRequired[<T>]", "typing.ReadOnly[<T>]")
    ),
    _record(_TYPED_DICT, "part: <T>\n    other: typing.ReadOnly[typing.NotRequired[int]]", _ENTRY),
    # subclasses, as values and as annotations
    *(
        Construct("dict[str, <T>]", f"{maker}({{'ä': <V>}})")
        for maker in dict.fromkeys(_MAPPINGS.values())
        if hasattr(builtins, "frozendict") or maker != "frozendict"
    ),
    Construct("collections.abc.Mapping[str, <T>]", "collections.OrderedDict(a=<V>)"),
    Construct("collections.abc.Sequence[<T>]", "collections.deque([<V>])"),
    Construct("collections.abc.Sequence[<T>]", "(<V>,)"),
    Construct("dict[str, int]", "collections.Counter('aab')"),
    Construct("tuple[<T>]", "R<N>(<V>)", "R<N> = collections.namedtuple('R<N>', 'part')\n"),
    Construct("typing.Any", "collections.Counter('aab')"),
    *(
        _subclass(base, argument, annotation)
        for base, argument, declared in [
            ("list", "[<V>]", "list[<T>]"),
            ("tuple", "[<V>]", "tuple[<T>, ...]"),
            ("set", "[<V>]", "set[<T>]"),
            ("frozenset", "[<V>]", "frozenset[<T>]"),
            ("dict", "a=<V>", "dict[str, <T>]"),
            ("collections.Counter", "'aab'", "collections.Counter[str]"),
            ("str", "'a'", "str"),
            ("int", "7", "int"),
            ("float", "1.5", "float"),
            ("bytes", "b'a'", "bytes"),
            ("Decimal", "'1.5'", "Decimal"),
            ("date", "2027, 1, 2", "date"),
            ("datetime", "2027, 1, 2", "datetime"),
        ]
        for annotation in (declared, "S<N>")
    ),
]
if sys.version_info >= (3, 15):
    CONSTRUCTS += [
        Construct("typing.TypeForm[int]", "int"),
        Construct("typing.Union[<T>, M<N>]", "<V>", "M<N> = sentinel('M<N>')\n"),
        _subclass("frozendict", "a=<V>", "frozendict[str, <T>]"),
        _record("class R<N>(typing.TypedDict, closed=True)", value=_ENTRY),
        _record("class R<N>(typing.TypedDict, extra_items=int)", value="{'part': <V>, 'more': 1}"),
    ]

_NO_DATA = (
    "classmethod staticmethod property super enumerate filter map reversed zip EnumType EnumMeta EnumDict EnumCheck "
    "DynamicClassAttribute verify ParamSpecArgs ParamSpecKwargs NoDefault NoExtraItems ByteString"
)


def missing_names():
    """Return the public classes and forms of the running Python that no construct uses, apart from exceptions."""
    text = " ".join(" ".join(each[:3]) for each in CONSTRUCTS)
    found = set()
    for module in builtins, typing, collections, collections.abc, enum:
        for name in set(getattr(module, "__all__", vars(module))) - set(_NO_DATA.split()):
            value, prefix = getattr(module, name), "" if module is builtins else f"{module.__name__}."
            is_form = type(value).__module__ == "typing" or isinstance(value, type)
            is_other = name.startswith("_") or (isinstance(value, type) and issubclass(value, BaseException))
            if is_form and not (is_other or isinstance(value, types.FunctionType)) and prefix + name not in text:
                found.add(prefix + name)
    return found
