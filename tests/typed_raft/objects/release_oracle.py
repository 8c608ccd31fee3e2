"""The oracle of deployments: a chain of releases against a model that converts everything at each deployment.

Each release is rehearsed first. A refusal needs a cause that the model knows, and its advice must work. Once the
rehearsal passes, its plan must equal the difference between the stored JSON and what is read, each value must equal the
model's, and every write and timer must succeed. A value may differ only where the plan says that it gets the default.
"""

import copy
import json
from collections import Counter
from dataclasses import dataclass, field
from random import Random

from protocol.objects import TIMERS
from tests.typed_raft.objects import local_objects
from tests.typed_raft.objects.local_objects import hashes
from tests.typed_raft.objects.seeded_releases import Release
from typed_raft import Convert, Remove, Rename
from typed_raft.objects.versions.schema_record import split_stamp

ACTIONS = "book", "book", "revise", "edit", "look", "erase", "timer", "timer", "wait", "migrate"
_KEYS = range(6)
_HOUR = 3600


@dataclass
class Record:
    """A record of the model. It keeps the fields that a release does not declare."""

    owner: str
    values: dict
    defaulted: set = field(default_factory=set)
    """The fields that a deployment has added, and that nothing has set since."""

    def migrate(self, step):
        if step.owner == self.owner and step.name in self.values:
            old, was_defaulted = self.values.pop(step.name), step.name in self.defaulted
            self.defaulted.discard(step.name)
            if step.kind is Convert:
                self.values[step.name] = step.argument(old)
            elif step.kind is Rename:
                self.values[step.argument] = old
                self.defaulted |= {step.argument} if was_defaulted else set()

    def fill(self, columns):
        for name in columns.keys() - self.values.keys():
            self.values[name] = columns[name].default
            self.defaulted.add(name)


@dataclass
class Model:
    """The entries, and the pending timers as their due times, keys and records, after a number of migrations."""

    entries: dict = field(default_factory=dict)
    timers: list = field(default_factory=list)
    migrations: int = 0

    def records(self):
        return [*self.entries.values(), *(record for _, _, record in self.timers)]

    def deployed(self, release):
        """Return the model after a deployment, and the Converts that have met a default."""
        new, reached = copy.deepcopy(self), set()
        for record in new.records():
            for step in release.steps[self.migrations :]:
                if step.kind is Convert and step.owner == record.owner and step.name in record.defaulted:
                    reached.add(step)
                record.migrate(step)
            record.fill(release.records[record.owner])
        new.migrations = len(release.steps)
        return new, reached


def stored_entries(ledger, holder):
    """Return the number of migrations and the fields with which each entry is stored."""
    texts = {None: hashes(ledger)[""]["entries"]} if holder == "dict" else hashes(ledger)["entries"]
    found = {}
    for name, text in texts.items():
        stamp, encoded = split_stamp(text.encode("latin-1"))
        value = json.loads(encoded)
        for key, each in value.items() if name is None else [(name, value[0] if holder == "lists" else value)]:
            found[int(key)] = int(stamp.partition(".")[0] or 0), each
    return found


def stored_timers(ledger):
    """Return the same for the record of each pending timer, by the key that it will set."""
    timers = (json.loads(each.encode("latin-1")) for each in hashes(ledger).get(TIMERS, {}).values())
    return {it["arguments"]["key"]: (it["version"].get("migrations", 0), it["arguments"]["record"]) for it in timers}


def real_changes(release, owner, stored, read):
    """Yield the path and the kind of each difference between a record's stored fields and those that are read."""
    migrations, before = stored[0], {name: each for name, each in stored[1].items() if not name.startswith("$")}
    added = set()
    for step in (each for each in release.steps[migrations:] if each.owner == owner):
        if step.kind is Convert:
            added |= {step.name} - before.keys()
        elif step.name in before:
            yield step.path, "dropped" if step.kind is Remove else "renamed"
            old = before.pop(step.name)
            before |= {step.argument: old} if step.kind is Rename else {}
        elif step.name in added:
            added = added - {step.name} | {step.argument}
    for name in before | read:
        if name not in read:
            yield release.path(owner, name), "hidden"
        elif name not in before and name not in added:
            yield release.path(owner, name), "filled"
        elif before.get(name) != read[name]:
            yield release.path(owner, name), "converted"


class Chain:
    """The life of one object through three to five releases. `seen` counts what has happened in it."""

    def __init__(self, seed):
        self.random, self.seen, self.story = Random(seed), Counter(), []
        self.release, self.model, self.now = Release.first(self.random), Model(), 0
        self.ledger = self.release.build().local()

    def run(self):
        """Raise AssertionError, or the error of a call, at the first fault."""
        random = self.random
        self.seen.update([self.release.style, self.release.holder])
        self.story.append(self.release)
        for action in "book", "book", "book", random.choice(ACTIONS), random.choice(["timer", "book"]):
            self._act(action)
        for _ in range(random.randint(2, 4)):
            former, model, data = self.release, self.model, copy.deepcopy(hashes(self.ledger))
            self._deploy(newer := former.next(random))
            self.seen.update(["deployment", *newer.changes])
            self._serve()
            if random.random() < 0.3 and self._roll_back(former, model, has_written=data != hashes(self.ledger)):
                self._serve()
                self._deploy(newer)
        self._wait(10 * _HOUR)
        self.ledger.migrate_object()
        self._check_values()

    def _deploy(self, release):
        """Rehearse a release, and follow the advice until it passes."""
        while True:
            self.story.append(("deploy", copy.deepcopy(release)))
            model, reached = self.model.deployed(release)
            try:
                ledger = release.build().local(data_of=self.ledger)
            except TypeError:  # an earlier migration leads to the field
                if not release.forgotten:
                    raise
                release.add_removals()
                self.seen["class statement needs a Remove"] += 1
                continue
            advice = [each.example for each in local_objects.rehearsed(ledger)]
            if not advice:
                break
            unstated = [each for each in reached if not each.is_stated]
            if wanted := [
                it for it in unstated if any("former_default" in each and it.path in each for each in advice)
            ]:
                for step in wanted:
                    step.is_stated = True
                self.seen["advice: former_default"] += 1
            else:
                assert release.forgotten, f"a correct release is refused: {advice}"
                assert any("Remove" in each for each in advice), f"the advice lacks the Remove: {advice}"
                release.add_removals()
                self.seen["advice: Remove"] += 1
        self.seen["Convert of a default"] += len(reached)
        self.seen["union after a migration"] += "union" in release.changes and bool(self.model.migrations)
        self.seen["deployed without its Remove"] += bool(release.forgotten)
        self._switch(release, ledger, model)

    def _roll_back(self, former, model, *, has_written):
        """Return to the former release, whose `model` is given, unless the rehearsal says that it cannot work."""
        self.story.append("roll back")
        newer, ledger = self.release, former.build().local(data_of=self.ledger)
        is_migrated = len(newer.steps) > len(former.steps)
        if refusals := local_objects.rehearsed(ledger):
            differs = any(
                former.records.get(each.owner, {}).keys() != newer.records[each.owner].keys()
                for each in self.model.records()
            )
            looks_renamed = any(  # that check compares the classes, whether or not such a record is stored
                old.keys() - newer.records[owner].keys() and newer.records[owner].keys() - old.keys()
                for owner, old in former.records.items()
            )
            assert has_written, f"a rollback is refused although nothing has changed: {refusals}"
            assert is_migrated or differs or looks_renamed, f"a harmless rollback is refused: {refusals}"
            self.seen["rollback refused"] += 1
            return False
        assert not (has_written and is_migrated), "a rollback passes after a migration"
        self.seen["rollback after writes" if has_written else "rollback without writes"] += 1
        self.seen["rollback of a union with a timer"] += "union" in newer.changes and bool(self.model.timers)
        self._switch(former, ledger, (self.model if has_written else model).deployed(former)[0], is_back=True)
        return True

    def _switch(self, release, ledger, model, *, is_back=False):
        """Start a release whose rehearsal has passed."""
        self.release, self.ledger, self.model = release, ledger, model
        self.seen["timer across a deployment"] += len(model.timers) * (not is_back)
        entries = self._changes(model.entries, stored_entries(ledger, release.holder), "value")
        timers = self._changes({key: record for _, key, record in model.timers}, stored_timers(ledger), "timer")
        self._check_values()
        self.check_plan("value", entries)
        self.check_plan("timer", timers)
        self._check_replacements()

    def _changes(self, records, stored, unit):
        """Count the changes that the plan must have. Where it says 'filled', the model takes the present default."""
        changes = Counter()
        for key, record in records.items():
            columns = self.release.records[record.owner]
            changes.update(own := list(real_changes(self.release, record.owner, stored[key], self._declared(record))))
            for name in record.defaulted:
                if (self.release.path(record.owner, name), "filled") in own:
                    self.seen[f"changed default in a {unit}"] += record.values[name] != columns[name].default
                    record.values[name] = columns[name].default
        return changes

    def _declared(self, record):
        return {name: record.values[name] for name in self.release.records[record.owner]}

    def check_plan(self, unit, changes):
        """Compare the plan for the stored values or for the timers with the real changes."""
        plan = local_objects.planned(self.ledger, unit)
        if unit == "timer":
            plan, changes = (self._of_arguments(each) for each in (plan, changes))
        assert plan == changes, f"the plan {plan} differs from the changes {dict(changes)}"
        for (_, kind), count in changes.items():
            self.seen[f"planned {unit}: {kind}"] += count

    def _of_arguments(self, counts):
        """Spell paths as those of a timer's argument. A migration from before a union may or may not name its class."""
        found = Counter()
        for (path, kind), count in counts.items():
            found[self.release.inside(path).removeprefix("book(record)").removeprefix(".<Charge>"), kind] += count
        return found

    def _check_replacements(self):
        """Replace each value in a copy of the object, so that this release may still be one without writes."""
        twin = type(self.ledger).local()
        hashes(twin).update(copy.deepcopy(hashes(self.ledger)))
        for key in self.model.entries:
            twin.revise(key, {})

    def _read(self):
        found = {}
        for key, each in dict(self.ledger.entries).items():
            owner = type(record := each[0] if self.release.holder == "lists" else each).__name__
            found[key] = owner, {name: getattr(record, name) for name in self.release.records[owner]}
        return found

    def _check_values(self):
        expected = {key: (each.owner, self._declared(each)) for key, each in self.model.entries.items()}
        read = self._read()
        assert read == expected, f"the values {read} differ from the model's {expected}"
        self.seen["value compared"] += len(read)

    def _serve(self):
        if self.random.random() < 0.4:
            self.seen["release without commands"] += 1
            return
        for _ in range(self.random.randint(1, 4)):
            self._act(self.random.choice(ACTIONS))
        self._check_values()

    def _draw_record(self):
        """Return a record of the model, and the same one of the release."""
        columns = self.release.records[owner := self.random.choice(list(self.release.records))]
        given = {
            n: it.draw(self.random) for n, it in columns.items() if it.default is None or self.random.random() < 0.5
        }
        return Record(owner, {name: each.default for name, each in columns.items()} | given), self.ledger.make(
            owner, given
        )

    def _act(self, action):
        random, ledger, entries = self.random, self.ledger, self.model.entries
        key = random.choice(_KEYS if action == "book" else list(entries))
        if action == "timer":  # it gets a new entry, because its defaults must not replace stored data
            key = len(_KEYS) + len(self.story)
        self.story.append((action, key))
        if action == "book":
            entries[key], record = self._draw_record()
            ledger.book(key, record)
        elif action == "timer":
            (expected, record), seconds = self._draw_record(), random.choice([1, 2, 5]) * _HOUR
            ledger.book_later(seconds, key, record)
            self.model.timers.append((self.now + seconds, key, expected))
        elif action == "wait":
            self._wait(2 * _HOUR)
        elif action == "migrate":
            ledger.migrate_object()
        elif action == "look":
            ledger.edit(key, {})
        elif action == "erase" and len(entries) > 1:
            ledger.erase(key)
            del entries[key]
        elif action in {"revise", "edit"}:
            columns = self.release.records[(record := entries[key]).owner]
            column = columns[name := random.choice(list(columns))]
            values = {name: random.choice([column.draw(random), record.values[name]])}
            if action == "edit" and self.release.style != "frozen":
                ledger.edit(key, values)
            else:
                ledger.revise(key, values)
                entries[key] = record = Record(record.owner, {each: record.values[each] for each in columns})
            record.values |= values
            record.defaulted.discard(name)

    def _wait(self, seconds):
        self.now += seconds
        self.ledger.advance_time(seconds)
        timers = sorted(self.model.timers, key=lambda each: each[0])
        self.model.timers = [each for each in timers if each[0] > self.now]
        for _, key, record in (each for each in timers if each[0] <= self.now):
            self.model.entries[key] = record
            self.seen["timer run"] += 1
        assert len(self.ledger.list_timers()) == len(self.model.timers)
