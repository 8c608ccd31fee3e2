"""Seeded types and values from all of `language`. Each gives what plain Python gives, or advice that leads to that.

The value is stored, changed by a command that fails, and read after changes of the record `Money` inside it.
"""

import dataclasses
import enum
import re
import sys
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from itertools import count
from random import Random
from types import ModuleType

import typed_raft
from tests.typed_raft.objects.language import CONSTRUCTS, HEAD, PLAIN, Construct

_REFUSALS = TypeError, typed_raft.ObjectError
_ADVICE_MAX = 12
_MONEY = Construct("Money", "money()")
_HOLDERS = [each for each in CONSTRUCTS if "<V>" in each.value]
_FIRST = "amount: int", "Money(5)"
_CHANGES = {
    "new default": ("amount: int\n    note: str = ''", "Money(5)"),
    "wider type": ("amount: int | None", "Money(5)"),
    "new name": ("cents: int = 0", "Money(5)"),
    "new field": ("amount: int\n    note: str", "Money(5, '')"),
    "other type": ("amount: str", "Money('5')"),
    "new check": ("amount: int\n    def __post_init__(self): {}[self.amount] if LOADED else None", "Money(5)"),
}
"""The body of `Money` after each change without a migration, and the value that the stored one then stands for."""
_HARMLESS = "new default", "wider type"

_CLASS = """
class Shelf(typed_raft.Replicated, migrations=MIGRATIONS):
    first: Money = money()
    rows: typed_raft.Map[int, DECLARED]

    @typed_raft.command
    def put(self, value: DECLARED) -> None:
        self.rows[1] = value

    @typed_raft.command
    def make(self) -> None:
        self.rows[2] = make()

    @typed_raft.command
    def get(self, key: int) -> DECLARED:
        return self.rows[key]

    @typed_raft.command
    def spoil(self) -> None:
        empty(self.rows[1])
        raise KeyError

    @typed_raft.command
    def survive(self) -> DECLARED:
        held = self.rows[1]
        try:
            self.spoil()
        except KeyError:
            return held
"""


def parts_of(value):
    if isinstance(value, Mapping):
        return [part for item in value.items() for part in item]
    if dataclasses.is_dataclass(value):
        return [getattr(value, each.name) for each in dataclasses.fields(value)]
    return list(value) if isinstance(value, list | tuple | set | frozenset) else None


def empty(value):
    for part in parts_of(value) or ():
        empty(part)
    getattr(value, "clear", lambda: None)()


def is_same(value, found):
    """Compare classes too, at every depth, except for the conversions that the manual lists."""
    is_built_in = type(value).__module__ == "builtins" == type(found).__module__
    if not (type(value) is type(found) or is_built_in or (isinstance(value, enum.Enum) and value.value == found)):
        return False
    if (parts := parts_of(value)) is None:
        return value == found and (not isinstance(value, datetime) or value.tzinfo == found.tzinfo)
    return len(parts) == len(others := parts_of(found)) and all(map(is_same, parts, others))


def holds_money(value):
    return type(value).__name__ == "Money" or any(map(holds_money, parts_of(value) or ()))


def to_cents(euros: int) -> int:
    return 100 * euros


class Case:
    """A chain of constructs, each the part of the one before. `followed` counts the advice by its words."""

    def __init__(self, seed):
        self.random = random = Random(seed)
        self.chain = [random.choice(_HOLDERS) for _ in range(seed // len(CONSTRUCTS) % 3)]
        self.chain.append(CONSTRUCTS[seed % len(CONSTRUCTS)])
        self.chain += [random.choice(_HOLDERS)] * (random.random() < 0.3 * (seed >= len(CONSTRUCTS)))
        self.chain.append(_MONEY if random.random() < 0.6 else random.choice(CONSTRUCTS))
        self.chain.append(_MONEY)
        self.followed, self.log, self._modules = Counter(), [], []

    def source(self, body, money):
        text = f"{HEAD}LOADED = False\n@dataclasses.dataclass(frozen=True)\nclass Money:\n    {body}\n"
        text, annotation = f"{text}def money(): return {money}\n", ""
        for at, each in reversed(list(enumerate(self.used))):
            filled = [
                it.replace("<T>", annotation).replace("<V>", f"v{at + 1}()").replace("<N>", str(at)) for it in each[:3]
            ]
            annotation = f"T{at}"
            text += f"{filled[2]}T{at} = {filled[0]}\ndef v{at}(): return {filled[1]}\n"
        return f"{text}DECLARED, make = T0, v0\n"

    @property
    def used(self):
        return self.chain[: next(at for at in count() if "<V>" not in self.chain[at].value) + 1]

    def load(self, body=_FIRST[0], money=_FIRST[1]):
        self.module = module = sys.modules["generated_language"] = ModuleType("generated_language")
        self._modules.append(module)
        vars(module).update(typed_raft=typed_raft, empty=empty, MIGRATIONS=[])
        exec(self.source(body, money), vars(module))
        return module

    def open(self, data=None):
        exec(_CLASS, vars(self.module))
        return self.module.Shelf.local(data_of=data)

    def make_valid(self):
        """Replace what Python itself refuses: a free type variable in a generic base, and a member without a hash."""
        for at, each in enumerate(self.used):
            inside = "".join(it.annotation + it.statements for it in self.used[at + 1 :])
            if "Generic[" in each.statements and re.search(r"AnyStr|TypeVar|ParamSpec", inside):
                self.chain[at] = PLAIN["record"]
        module = self.load()
        for at, each in reversed(list(enumerate(self.used))):
            if each.hashes:
                try:
                    hash(getattr(module, f"v{at + 1}")())
                except TypeError, ValueError:
                    self.chain[at] = PLAIN["list"]
                    module = self.load()

    def store(self):
        """Return an object with the value as an argument and as a method's own, after all advice."""
        for _ in range(_ADVICE_MAX):
            self.make_valid()
            try:
                (shelf := self.open()).put(self.module.make())
                shelf.make()
            except _REFUSALS as error:
                self.log.append(str(error))
                self.follow(str(error))
            else:
                return shelf
        raise AssertionError("The advice has no end.")

    def follow(self, advice):
        """Do what an error says, to the construct that it names."""
        for words, (where, change) in _ADVICE.items():
            if found := re.search(words, advice):
                places = [at for at, each in enumerate(self.used) if where(self, at, each, found)]
                assert places, "The error names nothing that the program has."
                for at in places:
                    self.chain[at] = change(self.chain[at], found)
                self.followed[words] += 1
                return
        raise AssertionError("The error has no advice.")

    def run(self, rehearse=None):
        """`rehearse` returns the refusals that the trial of a deployment finds in a local object."""
        shelf = self.store()
        for found in shelf.get(1), shelf.get(2), shelf.survive(), shelf.get(1):
            assert is_same(self.module.make(), found), f"{found!r} instead of {self.module.make()!r}"
        has_money = holds_money(self.module.make())
        self.log.append(change := self.random.choice(list(_CHANGES)))
        wanted, newer = self.load(*_CHANGES[change]).make(), self.open(shelf)
        self.module.LOADED = True
        is_predicted, is_read = rehearse and any(each.place == "Shelf.rows" for each in rehearse(newer)), False
        with suppress(typed_raft.ObjectError):
            found, is_read = newer.get(2), True
        assert not is_read or is_same(wanted, found), f"{found!r} instead of {wanted!r}"
        assert is_read or change not in _HARMLESS
        assert rehearse is None or is_predicted != is_read
        if has_money:
            self.change_unit()
        for module in self._modules:  # a cache of its record's class would keep all of it
            vars(module).clear()

    def change_unit(self):
        self.load()
        (shelf := self.open()).make()
        module = self.load(money="Money(500)")
        module.MIGRATIONS = [typed_raft.Convert("first.amount", to_cents, affects=[])]
        for _ in range(_ADVICE_MAX):
            try:
                found = self.open(shelf).get(2)
            except TypeError as error:
                self.log.append(str(error))
                if "stored as an array: convert the whole record" in str(error):
                    return  # `plain_oracle` follows the advice that needs a new function
                lines = re.findall(r"^    (\w+\(.*\)),$", str(error), re.MULTILINE)
                assert lines, "The error has no advice."
                module.MIGRATIONS += [
                    eval(each, {"Convert": typed_raft.Convert, "to_cents": to_cents}) for each in lines
                ]
            else:
                assert is_same(module.make(), found), f"{found!r} instead of {module.make()!r}"
                return
        raise AssertionError("The advice has no end.")


def _has_type(case, at, _each, found):
    annotation = getattr(case.module, f"T{at}")
    head = getattr(annotation, "__origin__", annotation)
    return found[1] in {getattr(head, "__name__", ""), str(head)} or f"M{at}" == found[1]


def _has_value(case, at, each, found):
    return each.value != "<V>" and type(getattr(case.module, f"v{at}")()).__name__ == found[1]


def _is_set(_case, _at, each, _found):
    return each.hashes and not each.annotation.startswith("dict[")


def _has_text(pattern):
    return lambda _case, _at, each, _found: re.search(pattern, each.annotation + each.statements + each.value)


def _becomes(name):
    return lambda *_: PLAIN[name]


def _substitute(each, found):
    return PLAIN["record" if found[2] == "a" and "<V>" in each.value else found[2] if found[2] != "a" else "str"]


def _wrapped(each, found):
    return each._replace(value=f"(lambda value: {found[2]})({each.value})")


_ADVICE = {
    r"because of the type (\S+): write (\w+)": (_has_type, _substitute),
    r"because of the enum (\w+): write only strings": (_has_type, _becomes("Enum")),
    r"(?:the|a) (\w+) .*would (?:be read back|not come back) .*write ([\w.]+\(value.*\))": (_has_value, _wrapped),
    r"declare the key '(\w+)'": (
        _has_text("extra_items"),
        lambda it, key: it._replace(statements=f"{it.statements}    {key[1]}: int\n"),
    ),
    r"is unpacked: write tuple\[A, B\]": (_has_text(r"\*tuple|Unpack|\*A"), _becomes("tuple")),
    r"may take several types each: write plain ones": (_has_text(r"\*Ts"), _becomes("tuple")),
    r"contains itself: .* let a record such as a dataclass hold": (_has_text(r"list\[A<N>\]"), _becomes("record")),
    r"union.*write a record such as a dataclass around each type": (_has_text(r"Union|Optional"), _becomes("record")),
    r"write list\[T\] in place of the set": (_is_set, _becomes("list")),
    r"keys.* write a list of pairs": (_has_text(r"dict\[<T>"), _becomes("pairs")),
}
"""The words of each advice, with a test of the constructs that it is about, and their change."""
