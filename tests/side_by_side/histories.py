"""A history of calls runs with the old release alone, with the new one, and with both. All runs must look the same."""

from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from functools import cache
from typing import NamedTuple

import msgspec

from tests.side_by_side.releases import Bridge, memory_of

RUNS = {
    "new release": lambda _: "nn",
    "upgrade and rollback": lambda step: ("oo", "nn")[step // 3 % 2],
    "rollback and upgrade": lambda step: ("nn", "oo")[step // 4 % 2],
    "new caller": lambda _: "on",
    "old caller": lambda _: "no",
}
"""The releases of the leader and of the caller at each step: old or new."""

_START = datetime(2030, 1, 1, tzinfo=UTC)


class Step(NamedTuple):
    """A function of an object. `leader` and `caller` are versions of its class; without a caller, it is local."""

    label: str
    action: Callable
    leader: int = 0
    caller: int | None = 0
    right: Sequence = ()
    """The results that a model allows, if there is one."""


class History(NamedTuple):
    """Versions of a class, each as a function of the package `typed_raft`, and the steps that use them."""

    versions: Sequence[Callable]
    steps: Sequence[Step]
    traits: frozenset = frozenset()
    text: str = ""
    """The generated types, for a reader."""


class Refusal(NamedTuple):
    """An exception. Only its class is compared."""

    cls: str
    text: str


class Difference(NamedTuple):
    """One thing that a run shows differently from the old release alone."""

    aspect: str
    old: object
    new: object
    run: str = ""
    step: str = ""
    traits: frozenset = frozenset()
    """Those of the history. "old is wrong" and "new is wrong" say that a release alone departs from the model."""


def _attempt(function, *arguments):
    try:
        return function(*arguments)
    except Exception as error:  # noqa: BLE001  # it is compared
        return Refusal(type(error).__name__, str(error))


def _timer(entry):
    """Return the parts of a timer, without the names of its classes, which release 2.1.0 does not store.

    Of its error and traceback, which quote a release's messages and lines, only their presence counts.
    """
    parts = _members(entry.encode("latin-1"))
    version = _members(parts.pop("version", b"{}"))
    version.pop("classes", None)
    has_texts = [parts.pop(name, b'""') != b'""' for name in ("error", "traceback")]
    return list(parts.items()), list(version.items()), has_texts


def _members(encoded):
    return {name: bytes(each) for name, each in msgspec.json.decode(encoded, type=dict[str, msgspec.Raw]).items()}


def _stored(hashes):
    """Return the schema record and the other data, without the timers' random IDs."""
    data = {name: dict(entries) for name, entries in hashes.items()}
    record, due = data.get("", {}).pop("$schema", None), data.pop("$due", {})
    timers = data.pop("$timers", {})
    data["$timers"] = sorted((_timer(entry), due.get(timer)) for timer, entry in timers.items())
    return record, {name: entries for name, entries in data.items() if entries}


def _is_same_record(old, new):
    """Compare two schema records. The new one may list one further default of a field for each stamp.

    After a migration, release 2.1.0 notes a changed default only with the second write.
    """
    if old == new or None in (old, new):
        return old == new
    old, new = (msgspec.json.decode(each.encode("latin-1")) for each in (old, new))
    for name, field in new.get("fields", {}).items():
        former, defaults = old.get("fields", {}).get(name, {}).get("defaults", {}), field.get("defaults", {})
        stamps = field.get("shapes", {}).keys() - {""}
        for path, each in former.items():
            if {*each} < {*defaults.get(path, ())} and len(defaults[path]) - len(each) <= len(stamps):
                defaults[path] = each
    return msgspec.json.encode(old) == msgspec.json.encode(new)


def _play(history, classes, releases_at):
    """Yield each step's result, and what is stored after it. Every step has a newly started leader."""
    hashes, now = {}, _START
    for number, step in enumerate(history.steps):
        leader, caller = releases_at(number)

        def call(step=step, leader=leader, caller=caller):
            nonlocal now
            with leader.active():
                local = classes(leader, step.leader).local(now=now)
                (memory := memory_of(local)).hashes.update(hashes)
            try:
                with (leader if step.caller is None else caller).active():
                    if step.caller is None:
                        return step.action(local)
                    return step.action(classes(caller, step.caller).open(Bridge(caller, leader, local), "local"))
            finally:
                hashes.update(memory.hashes)
                now = datetime.fromtimestamp(memory.store.now_ms / 1000, UTC)

        yield _attempt(call), *_stored(hashes)


def _identity(release, classes, version):
    with release.active():
        schema = release.schema_of(classes(release, version))
        own = (name for name in schema.methods if not name.startswith("__"))  # a release may add built-in ones
        return schema.digest, {name: schema.stated(name).mark for name in own}


def _aspect(old, new):
    """Name the difference between two results; '' if there is none."""
    match isinstance(old, Refusal), isinstance(new, Refusal):
        case True, True:
            return "" if old.cls == new.cls else "other error"
        case False, False:
            return "" if old == new else "other result"
        case was_refused, _:
            return "former refusal" if was_refused else "new refusal"


def _is_wrong(history, seen):
    results = zip(history.steps, (each[0] for each in seen), strict=True)
    return any(step.right and not isinstance(got, Refusal) and got not in step.right for step, got in results)


def differences(history, old, new):
    """Yield the differences of all runs. A run is compared until its data differs."""
    classes, releases = cache(lambda release, version: history.versions[version](release.api)), {"o": old, "n": new}
    before = list(_play(history, classes, lambda _: (old, old)))
    runs = {
        name: list(_play(history, classes, lambda step, at=at: map(releases.get, at(step))))
        for name, at in RUNS.items()
    }
    wrong = {"old is wrong": before, "new is wrong": runs["new release"]}
    traits = history.traits | {trait for trait, seen in wrong.items() if _is_wrong(history, seen)}
    for version in range(len(history.versions)):
        first, second = (_attempt(_identity, each, classes, version) for each in (old, new))
        if aspect := _aspect(first, second):
            yield Difference(aspect.replace("result", "digests"), first, second, "definition", f"v{version}", traits)
    for run, seen in runs.items():
        for number, (step, first, second) in enumerate(zip(history.steps, before, seen, strict=True)):
            label = f"{step.label} (step {number}, leader v{step.leader}, caller v{step.caller})"
            if aspect := _aspect(first[0], second[0]):
                yield Difference(aspect, first[0], second[0], run, label, traits)
            elif first[2] != second[2]:
                yield Difference("other stored values", first[2], second[2], run, label, traits)
            elif not _is_same_record(first[1], second[1]):
                yield Difference("other schema record", first[1], second[1], run, label, traits)
            if first[2] != second[2]:
                break
