"""Bugs in hashes and sets: which key owns which members, and random selection."""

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

HASHES_AND_SETS: Final = (
    Mutant(
        name="collection-id-is-the-key-name",
        file=_FILLING,
        right="context.new_collection_id(self.type)",
        wrong='key.encode("latin-1").hex()',
        bug="Fields are stored under the name of their key, which another key may get later.",
        shows="A key is renamed, a new key gets its old name, and the two share their fields.",
    ),
    Mutant(
        name="copy-shares-its-members",
        file=_NAMES,
        right="    if collection is None:\n",
        wrong="    if value is not None:\n",
        bug="The copy of a hash refers to the fields of the original.",
        shows="A change to one of the two also changes the other.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="renamed-key-loses-its-members",
        file=_OWNERS,
        right="        self._maybe_unreferenced[collection_id] = None\n\n    def collect_garbage",
        wrong="        self._maybe_unreferenced[collection_id] = None\n"
        "        self._members[collection_id] = CommittedCollection()\n\n    def collect_garbage",
        bug="Fields are freed as soon as no key refers to them, in the middle of an entry.",
        shows="A key is renamed, and is empty under its new name.",
    ),
    Mutant(
        name="empty-collection-keeps-its-key",
        file=_FILLING,
        right="        if not any(changes.values()) and _removes_all(self.members, changes):\n",
        wrong="        if False:\n",
        bug="A key still exists after its last field is deleted.",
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
        name="removed-members-still-counted",
        file=_COLLECTION,
        right="return self._committed.count - self._removed_count + len(self._new)",
        wrong="return self._committed.count + len(self._new)",
        bug="Members that were removed in the same batch still count.",
        shows="The last two members are removed one after the other, and their key stays.",
    ),
    Mutant(
        name="watch-misses-a-member-change",
        file=_FILLING,
        right="context.put(key, data, expires_at_ms=expires_at_ms, type_=self.type)",
        wrong="*([] if self.value else [context.put(key, data, expires_at_ms=expires_at_ms, type_=self.type)])",
        bug="A change to a member updates only the member's record, and not that of its key.",
        shows="A client watches a large hash, another client changes it, and the transaction still executes.",
        situation="watched_members",
    ),
    Mutant(
        name="member-change-drops-the-ttl",
        file=_FILLING,
        right="self.write(changes, self.value and self.value.expires_at_ms)",
        wrong="self.write(changes, None)",
        bug="A change to a member removes the TTL of its key.",
        shows="A set that should expire stays forever.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="wrongtype-not-checked",
        file=_FILLING,
        right="    if value.type != type_:\n",
        wrong='    if value.type not in type_ + "hu":\n',
        bug="Hash commands accept a set, and set commands a hash.",
        shows="A client adds a member to a hash, and gets no WRONGTYPE error.",
    ),
    Mutant(
        name="spop-samples-twice",
        file=_CHANCE,
        right="    return reply, collection.change(dict.fromkeys(interruptible(removed))) if removed else UNCHANGED\n",
        wrong="""\
    removed = collection.members.sample(context.random, count)
    return reply, collection.change(dict.fromkeys(removed)) if removed else UNCHANGED
""",
        bug="SPOP picks one random member for the reply, and another for the log.",
        shows="The member that the client got is still in the set, and another one is gone.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="smove-keeps-the-source-member",
        file=_SETS,
        right='    return ":1\\r\\n", [*collection.change({member: None}), *added]\n',
        wrong='    return ":1\\r\\n", added\n',
        bug="SMOVE adds the member to the other set, and leaves it in the first.",
        shows="Two clients move the same member to different sets, and both succeed.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="set-store-merges-into-the-destination",
        file=_COMBINING,
        right="collections.replace(context, destination, SET, members)",
        wrong="collections.for_update(context, destination, SET).change(members)",
        bug="The result of a set operation is added to the destination instead of replacing it.",
        shows="The result has members that were in none of the sets.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="sdiff-starts-from-the-smallest-set",
        file=_COMBINING,
        right="    first, *others = sets\n",
        wrong="    first, *others = sorted(sets, key=lambda each: each.count)\n",
        bug="SDIFF begins with the smallest set, as SINTER does, and not with the first.",
        shows="Members that are only in the first set are missing.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="hsetnx-overwrites",
        file=_HASHES,
        right="    if collection.members.get(field) is not None:\n",
        wrong="    if not field:\n",
        bug="HSETNX writes although the field exists.",
        shows="Two clients take the same lock in a hash.",
        situation="hashes_and_sets",
    ),
    Mutant(
        name="collection-references-not-counted",
        file=_OWNERS,
        right="        members.keys += 1\n",
        wrong="        members.keys = 1\n",
        bug="Applying an entry assumes that at most one key refers to a collection at any moment.",
        shows="An entry lists the new name of a key before the deletion of the old one, and the key is empty.",
    ),
    Mutant(
        name="snapshot-lacks-members",
        file=_OWNERS,
        right="        return None if members is None else members.get(member)\n",
        wrong="        return None if members is None or members.count > 2 else members.get(member)\n",
        bug="In a snapshot, large sets have no members.",
        shows="A node restarts and becomes leader with empty sets.",
    ),
)
