"""Seeded programs that run on a plain class in one process, and on a replicated one that is reopened for each call.

Between the calls, constants, defaults, hooks, enum members and records change. The oracle migrates the plain values by
their classes. The replicated class gets a migration of one path at most, and then what the advice of its errors says.
"""

import enum
import re
from collections import Counter, deque
from dataclasses import dataclass, field
from functools import cache
from random import Random
from typing import get_type_hints

import typed_raft
from tests.typed_raft.objects.local_objects import rehearsed
from tests.typed_raft.objects.seeded_families import load

_HEAD = """from __future__ import annotations
import attrs, dataclasses, enum, msgspec, pydantic
from typing import NamedTuple
from typing_extensions import TypedDict
HAS_HOOKS = True
"""
_MAKERS = {
    "dataclass": ("@dataclasses.dataclass(kw_only=True)", "", "def __post_init__(self):"),
    "attrs": ("@attrs.define(kw_only=True)", "", "def __attrs_post_init__(self):"),
    "struct": ("", "msgspec.Struct", "def __post_init__(self):"),
    "short struct": ("", "msgspec.Struct", "def __post_init__(self):"),
    "model": ("", "pydantic.BaseModel", "@pydantic.model_validator(mode='after')\n    def hook(self):"),
    "typed dict": ("", "TypedDict", ""),
}
"""The decorator, the base and the head of a hook for each kind of record."""

_OPTIONS = {
    "model": "arbitrary_types_allowed=True",
    "struct": "kw_only=True",
    "short struct": "kw_only=True, omit_defaults=True",
}
_HOOKS = {
    "total": "self.total = self.{number} * RATE",
    "tags": "self.tags = {{each.upper() for each in self.tags}}",
    "notes": "self.notes['rate'] = RATE",
    "undeclared": "self.fee = RATE",
}
_FORMS = {"one": "{0} | None", "list": "list[{0}]", "dict": "dict[str, {0}]", "either": "{0} | list[{0}] | None"}
_ADVICE_MAX = 60
_PLACES_MAX = 6


@dataclass
class Record:
    """A class. `number` names its amount, which the class `Base` declares if it `inherits`."""

    maker: str
    inherits: bool
    links: dict
    hook: str = ""
    number: str = "amount"
    defaults: dict = field(default_factory=dict)


def parts_of(value):
    """Return the class's name and the fields of a record; None for another value."""
    if isinstance(value, dict):
        return next(((key.upper(), value) for key in value if re.fullmatch(r"k\d", str(key))), None)
    if not re.fullmatch(r"K\d", name := type(value).__name__):
        return None
    names = [each for cls in type(value).__mro__[:-1] for each in vars(cls).get("__annotations__", ())]
    own = (each for each in (*names, "fee") if not each.startswith(("_", "model_")) and hasattr(value, each))
    return name, {each: getattr(value, each) for each in own}


def described(value):
    """Return a value without its classes: a record, a member or a NamedTuple becomes a pair with a name."""
    if found := parts_of(value):
        return found[0], {name: described(each) for name, each in found[1].items()}
    if isinstance(value, enum.Enum):
        return "Role", value.name
    if isinstance(value, tuple):
        return "Contact", value._asdict()
    if isinstance(value, list | set):
        return type(value)(map(described, value))
    return {key: described(each) for key, each in value.items()} if isinstance(value, dict) else value


def built(module, part, change=lambda _name, inner: inner):
    """Return the value of a description. `change` gets the name and the content of each pair."""
    if isinstance(part, tuple):
        cls, inner = getattr(module, part[0]), change(*part)
        return cls[inner] if part[0] == "Role" else cls(**built(module, inner, change))
    if isinstance(part, list | set):
        return type(part)(built(module, each, change) for each in part)
    return {key: built(module, each, change) for key, each in part.items()} if isinstance(part, dict) else part


def records_in(value):
    if found := parts_of(value):
        yield found[0], value
    inner = found[1] if found else value
    for each in inner.values() if isinstance(inner, dict) else inner if isinstance(inner, list) else ():
        yield from records_in(each)


def assign(record, name, value):
    record.__setitem__(name, value) if isinstance(record, dict) else setattr(record, name, value)


def converter(name, old, new, function):
    def convert(value: old) -> new:
        return function(value)

    convert.__name__ = name
    return convert


@cache
def in_union(function):
    kind = (cls := function.__annotations__["value"]) | list[cls]
    return converter(function.__name__, kind, kind, lambda it: it if isinstance(it, list) else function(it))


class Plain:
    """The fields of the replicated class, in a process that never ends."""

    def __init__(self, rows, recent):
        self.rows, self.recent = rows, recent


def contents(it):
    return described([{key: it.rows[key] for key in sorted(it.rows)}, it.recent])


class Program:
    """One seed's classes, with the plain and the replicated object. `followed` counts the advice by its kind."""

    def __init__(self, seed):
        self.random = random = Random(seed)
        names, shared = [f"K{at}" for at in range(random.randint(1, 3))], random.choice(list(_MAKERS))

        def link():
            form = random.choice(list(_FORMS))
            return form, random.sample(names, 1 if form == "either" else random.randint(1, min(2, len(names))))

        def record():
            maker = shared if (inherits := random.random() < 0.5) else random.choice(list(_MAKERS))
            hooks = ["", *_HOOKS][: None if maker == "dataclass" else -1]
            return Record(
                maker, inherits, {f"zu{at}ß": link() for at in range(random.randint(0, 2))}, random.choice(hooks)
            )

        self.roots = {"rows": random.sample(names, random.randint(1, len(names))), "recent": [random.choice(names)]}
        self.shared, self.records = shared, {name: record() for name in names}
        while sum(len(self.paths(each)) for each in names) > _PLACES_MAX:
            random.choice([each.links for each in self.records.values() if each.links]).popitem()
        self.rate, self.roles, self.contact = 19, {"MEMBER": 1, "GUEST": 2}, "fax"
        self.migrations, self.functions, self.followed, self.log = [], {}, Counter(), []
        self.count, self.data, self.plain, self.alias = 0, None, Plain({}, []), None
        self.deploy()

    def source(self):
        text = _HEAD + f"RATE = {self.rate}\nRole = enum.Enum('Role', {self.roles})\n"
        text += f"class Contact(NamedTuple):\n    name: str\n    {self.contact}: str = ''\n"

        def statement(name, maker, base, lines):
            decorator, root, _ = _MAKERS[maker]
            bases = ", ".join(filter(None, [base or root, _OPTIONS.get(maker)]))
            return f"{decorator}\nclass {name}({bases}):\n" + "".join(f"    {line}\n" for line in lines)

        inherited = next((each.number for each in self.records.values() if each.inherits), "amount")
        text += statement("Base", self.shared, "", [f"{inherited}: int"])
        for name, each in self.records.items():
            lines = [f"{name.lower()}: str", *[f"{each.number}: int"] * (not each.inherits), "total: int"]
            lines += ["tags: set[str]", "notes: dict[str, int]", "role: Role", "contact: Contact"]
            lines += [f"{link}: {_FORMS[form].format(' | '.join(to))}" for link, (form, to) in each.links.items()]
            lines += [f"{column}: int = {default}" for column, default in each.defaults.items()]
            if each.hook and (head := _MAKERS[each.maker][2]):
                lines += [head, f"    if HAS_HOOKS: {_HOOKS[each.hook].format(number=each.number)}", "    return self"]
            text += statement(name, each.maker, "Base" * each.inherits, lines)
        return text + "".join(f"{name}_type = {' | '.join(to)}\n" for name, to in self.roots.items())

    def deploy(self, change=lambda _name, inner: inner):
        """Load the present source, and give the plain values its classes without running a hook."""
        self.module, self.cls = load(self.source()), None
        self.module.HAS_HOOKS = False
        self.plain = Plain(*built(self.module, contents(self.plain), change))
        self.module.HAS_HOOKS = True

    def define(self):
        def run(it) -> None:
            self.result = self.action(it)

        def put(it, key: int, value: self.module.rows_type) -> None:
            it.rows[key] = value

        hints = {"rows": typed_raft.Map[int, self.module.rows_type], "recent": list[self.module.recent_type]}
        body = {"__annotations__": hints, "recent": [], "run": typed_raft.command(run), "look": typed_raft.query(run)}
        body["put"] = typed_raft.command(put)
        return type("Shop", (typed_raft.Replicated,), body, migrations=self.migrations)

    def call(self, action, method="run"):
        """Run a function on both objects, and compare the results."""
        self.action = action
        for _ in range(_ADVICE_MAX):
            refusals = None
            try:
                self.cls = self.cls or self.define()
                self.data = self.cls.local(data_of=self.data)
                refusals = rehearsed(self.data) if method == "look" else None  # that query reads every value
                getattr(self.data, method)()
                assert not refusals
                break
            except (TypeError, typed_raft.ObjectError) as error:
                assert refusals != [], "The rehearsal has missed this refusal."  # the error is followed
                if not self.follow(str(error)):
                    raise
                self.cls = None
        else:
            raise AssertionError("The advice has no end.")
        assert self.result == action(self.plain)

    def follow(self, advice):
        """Do what an error says. Return False if it says nothing that this program can do."""
        self.log.append(advice)
        names = {"Convert": self.convert, "Rename": typed_raft.Rename, **self.functions}
        names |= {f"{name}_in_union": each for name, each in self.functions.items()}
        if found := re.search(r"If no object has had (Convert\(.*?\)) yet, change its path to '(.*?)'", advice):
            kind, lines = "outer path", []
            at = max(at for at, each in enumerate(self.migrations) if str(each) == found[1])
            inner = self.migrations[at]
            if any(found[0] in each for each in self.log[-3:-1]):  # a read needs that very path: take the other advice
                cls = get_type_hints(inner._function)["return"]
                self.function("keep", cls, cls, lambda each: each)
                return self.follow(advice.replace(found[0], ""))
            self.migrations[at] = typed_raft.Convert(
                found[2], inner._function, affects=[] if inner._is_declared else None
            )
        elif lines := re.findall(r"^    (\w+\(.*\)),$", advice, re.MULTILINE):
            kind = "other places"
        elif found := re.search(r"(K\d)\.\w+ differs from what its hook computes.* add (Convert\(.*?\))", advice):
            kind, lines, cls = "computed field", [found[2]], getattr(load(self.source()), found[1])
            names["function"] = self.function(f"keep_{found[1]}", cls, cls, lambda each: each)
        elif found := re.search(r"(K\d) declares no field 'fee': declare it with a default", advice):
            kind, self.records[found[1]].defaults["fee"] = "undeclared attribute", 0
            self.deploy()
        elif found := re.search(r"leads to (\S+), which is not declared.*append a Rename", advice):
            kind, lines = "Rename", [f"Rename({found[1]!r}, {self.renamed!r})"]
        elif "keep the old name as an alias" in advice and self.alias:
            kind = "alias"
            self.roles |= self.alias
            self.deploy()
        else:
            lines = re.findall(r"add (\w+\(.*?\))", advice)[:1]
            kind = lines and lines[0].partition("(")[0]
        self.migrations += [eval(each, names) for each in lines]
        self.followed.update([kind] if kind else [])
        return bool(kind)

    def convert(self, path, function, **options):
        """Return a `Convert`. Beside a list of records, which has a path of its own, the function takes that too."""
        if any(f"{path}.*" in self.paths(name) and path in self.paths(name) for name in self.records):
            function = in_union(function)
        return typed_raft.Convert(path, function, **options)

    def function(self, name, old, new, function):
        self.functions[name] = converter(name, old, new, function)
        return self.functions[name]

    def draw(self, names, depth=2):
        """Return the description of a record, without the fields that have defaults."""
        random, record = self.random, self.records[name := self.random.choice(names)]
        fields = {name.lower(): random.choice(list(self.records)), record.number: random.randint(1, 99), "total": 0}
        fields |= {"tags": set(random.sample("abÄ", 2)), "notes": {}, "role": ("Role", random.choice(list(self.roles)))}
        fields["contact"] = "Contact", {"name": "Zoë", self.contact: "555"}
        for link, (form, to) in record.links.items():
            inner = [self.draw(to, depth - 1) for _ in range(random.randint(0, 2) if depth else 0)]
            forms = {"one": (*inner, None)[0], "list": inner, "dict": dict(zip("xy", inner, strict=False))}
            fields[link] = forms[random.choice(["one", "list"]) if form == "either" else form]
        return name, fields

    def paths(self, wanted):
        """Return the paths at which a class is held, without a repetition of classes."""
        found, pending = [], deque((f"{name}.*", to, ()) for name, to in self.roots.items())
        while pending:
            path, names, outer = pending.popleft()
            for name in (each for each in names if each not in outer):
                at = f"{path}.<{name}>" if len(names) > 1 else path
                found += [at] * (name == wanted)
                for link, (form, to) in self.records[name].links.items():
                    ends = {"one": [""], "either": ["", ".*"]}.get(form, [".*"])
                    pending += [(f"{at}.{link}{end}", to, (*outer, name)) for end in ends]
        return found

    def edit(self, change):
        """Run a command that calls a function with the name of each record's class, and the record."""

        def action(it):
            for name, record in records_in([[it.rows[key] for key in sorted(it.rows)], it.recent]):
                change(name, record)

        self.call(action)

    # --- commands ---

    def add_row(self, key):
        drawn = self.draw(self.roots["rows"])
        self.call(lambda it: it.rows.__setitem__(key, built(self.module, drawn)))

    def add_recent(self, _key):
        drawn = self.draw(self.roots["recent"])
        self.call(lambda it: it.recent.append(built(self.module, drawn)))

    def set_numbers(self, key):
        wanted = self.random.choice(list(self.records))
        self.edit(lambda name, record: name == wanted and assign(record, self.records[name].number, key))

    def move_with_a_timer(self, key):
        def action(it):
            row = it.rows.pop(min(it.rows))
            it.rows.__setitem__(key, row) if isinstance(it, Plain) else it.call_later(0, it.put, key, row)

        if self.plain.rows:
            self.call(action)
            self.data.advance_time(0)

    def migrate(self, _key):
        self.call(contents, "look")
        self.data.migrate_object()

    # --- changes of the source ---

    def change_constant(self, _name, _fresh):
        self.rate += 2
        self.deploy()

    def change_hook(self, name, _fresh):
        if self.records[name].hook != "undeclared":
            self.records[name].hook = self.random.choice(["", "total", "tags", "notes"])
            self.deploy()

    def change_default(self, name, fresh):
        """Add a field, let a command assign it the value that it has, and change its default."""
        if (record := self.records[name]).maker != "typed dict":
            record.defaults[fresh] = 1
            self.deploy()
            self.edit(lambda cls, each: cls == name and assign(each, fresh, 1))
            record.defaults[fresh] = 2
            self.deploy()

    def add_member(self, _name, fresh):
        self.roles[fresh] = 10 + self.count
        self.deploy()

    def rename_member(self, _name, fresh):
        old = self.module.Role(2).name
        self.roles = {(fresh if name == old else name): value for name, value in self.roles.items()}
        self.alias = {old: 2}
        self.deploy(lambda name, inner: fresh if (name, inner) == ("Role", old) else inner)

    def replace_member(self, _name, fresh):
        """Give the value of a deleted member to a new one. The former's holders become plain members."""
        old, self.alias = self.module.Role, None
        self.roles = {name: value for name, value in self.roles.items() if value != 2} | {fresh: 2}
        self.deploy(lambda name, inner: "MEMBER" if (name, inner) == ("Role", old(2).name) else inner)
        new = self.module.Role
        self.functions["function"] = self.function(fresh, old, new, lambda it: new(1 if it.value == 2 else it.value))

    def replace_tuple_field(self, _name, fresh):
        old, self.contact = self.module.Contact, fresh
        self.deploy(lambda name, inner: {"name": inner["name"]} if name == "Contact" else inner)
        new = self.module.Contact
        self.functions["function"] = self.function(fresh, old, new, lambda it: new(it.name))

    def sharing(self, name):
        """Return the classes that have the same declaration of the amount as this one."""
        return [
            each for each, it in self.records.items() if each == name or (it.inherits and self.records[name].inherits)
        ]

    def change_unit(self, name, fresh):
        if paths := self.paths(name):
            number, classes = self.records[name].number, self.sharing(name)
            function = self.function(fresh, int, int, lambda each: 100 * each)
            self.migrations.append(typed_raft.Convert(f"{self.random.choice(paths)}.{number}", function, affects=[]))
            self.deploy(lambda cls, inner: inner | {number: 100 * inner[number]} if cls in classes else inner)

    def change_record(self, name, fresh):
        """Change the unit with a function of the whole record, which takes and returns copies of its class."""
        number, copy = self.records[name].number, load(self.source())
        copy.HAS_HOOKS, cls = False, getattr(copy, name)

        def change(each, inner):
            return inner | {number: inner[number] + 1000} if each == name else inner

        if paths := self.paths(name):
            function = self.function(fresh, cls, cls, lambda each: built(copy, described(each), change))
            self.migrations.append(self.convert(self.random.choice(paths), function, affects=[]))
            self.deploy(change)

    def rename_field(self, name, fresh):
        old, classes, self.renamed = self.records[name].number, self.sharing(name), fresh
        for each in classes:
            self.records[each].number = fresh
        self.migrations += [typed_raft.Rename(f"{path}.{old}", fresh) for path in self.paths(name)[:1]]

        def change(cls, inner):
            return {fresh if key == old else key: each for key, each in inner.items()} if cls in classes else inner

        self.deploy(change)

    def run(self):
        commands = [self.add_row, self.add_row, self.add_recent, self.set_numbers, self.move_with_a_timer, self.migrate]
        changes = [self.change_constant, self.change_hook, self.change_default, self.add_member, self.rename_member]
        changes += [self.replace_member, self.replace_tuple_field, self.rename_field, self.change_record]
        changes += [self.change_unit] * 3
        self.add_row(0)
        for self.count in range(1, 4):  # it makes fresh names
            self.log.append((command := self.random.choice(commands)).__name__)
            command(self.count)
            self.log.append((change := self.random.choice(changes)).__name__)
            change(self.random.choice(list(self.records)), f"né{self.count}")
            self.call(contents, "look")
        self.call(contents)
        self.call(contents, "look")
