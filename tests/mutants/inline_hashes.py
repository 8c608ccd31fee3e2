"""Bugs in inline collections: merging the written fields with the stored ones, the conversion, and the data version."""

from typing import Final

from tests.mutants.mutant import Mutant

_FORMAT: Final = "kvstore/keyspace/inline_collections.py"
_OVERLAY: Final = "kvstore/execution/overlay.py"
_WRITING: Final = "kvstore/execution/collections.py"

INLINE_HASHES: Final = (
    Mutant(
        name="batch-before-the-upgrade",
        file="kvstore/store/leader.py",
        right="needs=FLOOR",
        wrong="needs=0",
        bug="A leader writes without raising an old cluster's data version first.",
        shows="A directory has an inline hash, but a version at which an earlier release would open and misread it.",
        situation="upgraded_hashes",
    ),
    Mutant(
        name="converted-collection-has-no-order-in-its-batch",
        file="kvstore/keyspace/collection_table.py",
        right="CommittedCollection(sort_key_of(content))",
        wrong="CommittedCollection()",
        bug="The batch that converts a list or a sorted set does not index its stored members.",
        shows="A transaction makes a list outgrow the bound, and then reads only the elements that it pushed.",
        situation="inline_collections",
    ),
    Mutant(
        name="inline-sorted-set-ranks-scores-as-text",
        file="kvstore/keyspace/collection_view.py",
        right="zip(map(float, self.members.values()), self.members, strict=True)",
        wrong="zip(self.members.values(), self.members, strict=True)",
        bug="The members of an inline sorted set are ranked by the text of their scores.",
        shows="ZRANGE lists the score 10 before 9.",
        situation="inline_collections",
    ),
    Mutant(
        name="inline-write-forgets-its-batch",
        file=_WRITING,
        right='if self.value.data[-2] != "{":',
        wrong="if False:",
        bug="An entry holds only the fields of the last write to an inline hash.",
        shows="A transaction writes two fields, and the first is lost.",
        situation="inline_hashes",
    ),
    Mutant(
        name="long-batch-forgets-its-inline-removals",
        file=_WRITING,
        right="if value is not None or name in committed}",
        wrong="if value is not None}",
        bug="An entry with many writes to an inline collection leaves out the removals of its stored members too.",
        shows="A transaction pushes and pops many elements, and the first popped one is back.",
        situation="inline_collections",
    ),
    Mutant(
        name="inline-write-replaces-all-fields",
        file=_FORMAT,
        right="merged(old, content)",
        wrong="merged(None, content)",
        bug="Applying an entry takes its written fields for the whole hash.",
        shows="A write of one field removes the others.",
        situation="inline_hashes",
    ),
    Mutant(
        name="inline-field-is-never-removed",
        file=_FORMAT,
        right="members.pop(name, None)",
        wrong="pass",
        bug="The removal of a field is logged, but not applied.",
        shows="HGETALL returns a field after its HDEL.",
        situation="inline_hashes",
    ),
    Mutant(
        name="renamed-inline-hash-loses-its-fields",
        file=_FORMAT,
        right="replaced_by(changes, stored)",
        wrong="replaced_by([each for each in changes if each[1]], stored)",
        bug="The stored fields of a hash are not looked for under the keys that the entry deletes.",
        shows="A hash is empty under its new name.",
        situation="inline_hashes",
    ),
    Mutant(
        name="inline-conversion-drops-the-stored-fields",
        file=_FORMAT,
        right="[*converted, *(result or changes)]",
        wrong="(result or changes)",
        bug="Only the written fields of a converted hash become member records.",
        shows="A hash outgrows the bound, and its earlier fields are gone.",
        situation="inline_hashes",
    ),
    Mutant(
        name="inline-conversion-undoes-its-write",
        file=_FORMAT,
        right="[*converted, *(result or changes)]",
        wrong="[*(result or changes), *converted]",
        bug="The stored fields of a converted hash are applied after the written ones.",
        shows="A field gets a long value, and keeps its old one.",
        situation="inline_hashes",
    ),
    Mutant(
        name="inline-conversion-hides-fields-from-its-batch",
        file=_OVERLAY,
        right="table.of_key(converted)",
        wrong="None",
        bug="The batch that converts a hash looks for member records, which exist only once it is applied.",
        shows="A transaction makes a hash outgrow the bound, and then reads only the fields that it wrote.",
        situation="inline_hashes",
    ),
    Mutant(
        name="snapshot-has-only-the-written-inline-fields",
        file="kvstore/store/state.py",
        right="self._track(stored)",
        wrong="self._track(changes)",
        bug="A snapshot stores an inline hash as its last entry logged it.",
        shows="A node restarts without the other fields.",
        situation="upgraded_hashes",
    ),
    Mutant(
        name="inline-fields-taken-for-the-collection-id",
        file="kvstore/keyspace/records.py",
        right='content.partition("{")[0].rpartition(":")[2]',
        wrong='content.rsplit("{", 1)[0].rpartition(":")[2]',
        bug="The fields of an inline hash are assumed to begin at the last brace of its record.",
        shows="A hash with a brace in a field loses its other fields at the next write.",
        situation="inline_hashes",
    ),
)
