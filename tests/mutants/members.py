"""Bugs of hashes and sets: what belongs to which key, what goes with it, and what is left to chance."""

from typing import Final

from tests.mutants.mutant import Mutant

_CHANCE: Final = "kvstore/commands/random_members.py"
_COLLECTION: Final = "kvstore/keyspace/collection_view.py"
_COMBINING: Final = "kvstore/commands/sets.py"
_FILLING: Final = "kvstore/execution/collections.py"
_HASHES: Final = "kvstore/commands/hashes.py"
_NAMES: Final = "kvstore/commands/keys.py"
_OWNERS: Final = "kvstore/keyspace/collection_table.py"
_SETS: Final = "kvstore/commands/sets.py"

MEMBERS: Final = (
    Mutant(
        name="owner-is-named-after-its-key",
        file=_FILLING,
        right="        collection_id = context.new_collection_id(self.type) if value is None else value.data\n",
        wrong='        collection_id = key.encode("latin-1").hex() if value is None else value.data\n',
        bug="Fields are recorded under the name of their key, which another key may have later.",
        shows="A key is renamed, there is a new one of its old name, and each has what the other is given.",
    ),
    Mutant(
        name="copy-shares-what-it-has",
        file=_NAMES,
        right="    if collection is None:\n",
        wrong="    if value is not None:\n",
        bug="The copy of a hash refers to the fields of the first one.",
        shows="Whoever changes one of the two changes the other.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="renamed-key-loses-what-it-has",
        file=_OWNERS,
        right="        self._maybe_unreferenced[collection_id] = None\n\n    def collect_garbage",
        wrong="        self._maybe_unreferenced[collection_id] = None\n"
        "        self._members[collection_id] = CommittedCollection()\n\n    def collect_garbage",
        bug="Fields are given up as soon as no key refers to them, in the middle of an entry.",
        shows="A key is renamed, and is empty under its new name.",
    ),
    Mutant(
        name="empty-key-stays",
        file=_FILLING,
        right="        if members.count <= len(changes) and _removes_all(members, changes):\n",
        wrong="        if False:\n",
        bug="A key is still there when its last field has gone.",
        shows="EXISTS counts a set that has no members.",
    ),
    Mutant(
        name="batch-sees-old-fields",
        file=_COLLECTION,
        right="return self._changes[name] if name in self._changes else self._committed.get(name)",
        wrong="return self._committed.get(name)",
        bug="A command sees the fields as they were before its batch.",
        shows="Two clients count in the same field at the same time, and both get the same number.",
    ),
    Mutant(
        name="count-of-the-committed",
        file=_COLLECTION,
        right="return self._committed.count - self._removed_count + len(self._new)",
        wrong="return self._committed.count + len(self._new)",
        bug="Members that were removed in the same batch still count.",
        shows="The last two members are removed one after the other, and their key stays.",
    ),
    Mutant(
        name="watched-key-changes-unnoticed",
        file=_FILLING,
        right="            context.put(key, collection_id, expires_at_ms=value and value.expires_at_ms, "
        "type_=self.type),\n",
        wrong="            *([context.put(key, collection_id, type_=self.type)] if value is None else []),\n",
        bug="Only the field's record changes with a field, and not that of its key.",
        shows="A client watches a set, another one changes it, and the transaction is done all the same.",
        situation="watched_collections",
    ),
    Mutant(
        name="new-member-ends-the-deadline",
        file=_FILLING,
        right="            context.put(key, collection_id, expires_at_ms=value and value.expires_at_ms, "
        "type_=self.type),\n",
        wrong="            context.put(key, collection_id, type_=self.type),\n",
        bug="Whoever changes a part of what a key has takes away its deadline.",
        shows="A set stays for good that was to end.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="any-type-will-do",
        file=_FILLING,
        right="    if value.type != type_:\n",
        wrong='    if value.type not in type_ + "hu":\n',
        bug="A hash is taken for a set, and a set for a hash.",
        shows="A client adds a member to a hash, where it must hear that this is no set.",
    ),
    Mutant(
        name="drawn-twice",
        file=_CHANCE,
        right="    return reply, collection.change(dict.fromkeys(interruptible(removed))) if removed else UNCHANGED\n",
        wrong="""\
    removed = collection.members.sample(context.random, count)
    return reply, collection.change(dict.fromkeys(removed)) if removed else UNCHANGED
""",
        bug="SPOP draws once for the client, and once for the log.",
        shows="A client takes a member, which is still there, and another one is gone.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="moved-member-stays",
        file=_SETS,
        right='    return ":1\\r\\n", [*collection.change({member: None}), *added]\n',
        wrong='    return ":1\\r\\n", added\n',
        bug="SMOVE adds the member to the other set, and leaves it in the first.",
        shows="Two clients move the same member to different sets, and both succeed.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="stored-set-is-added",
        file=_COMBINING,
        right="collections.replace(context, destination, SET, members)",
        wrong="collections.for_update(context, destination, SET).change(members)",
        bug="What sets are combined to is added to what is under the key, and does not take its place.",
        shows="Members are in the result that were in none of the sets.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="difference-is-of-the-smallest",
        file=_COMBINING,
        right="    first, *others = sets\n",
        wrong="    first, *others = sorted(sets, key=lambda each: each.count)\n",
        bug="SDIFF begins with the smallest set, as SINTER does, and not with the first.",
        shows="What is in the first set alone is missing.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="hsetnx-writes-all-the-same",
        file=_HASHES,
        right="    if collection.members.get(field) is not None:\n",
        wrong="    if not field:\n",
        bug="HSETNX writes although there is such a field.",
        shows="Two clients take the same lock in a hash.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="references-not-counted",
        file=_OWNERS,
        right="        members.keys += 1\n",
        wrong="        members.keys = 1\n",
        bug="Who takes in an entry believes that one key at most refers to the same fields at any moment.",
        shows="An entry says the new name of a key before it says that the old one is gone, and the key is empty.",
    ),
    Mutant(
        name="snapshot-lacks-what-keys-have",
        file=_OWNERS,
        right="        return None if members is None else members.get(member)\n",
        wrong="        return None if members is None or members.count > 2 else members.get(member)\n",
        bug="In a snapshot, large sets have no members.",
        shows="A node starts again, and leads with sets that are empty.",
    ),
)
