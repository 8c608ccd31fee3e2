"""A snapshot as a replica's storage has it: what its records say of writes and terms."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final, TypeAlias

import msgspec

from audit.rules.model.membership import CONFIGURATION, Membership, parse_membership
from audit.rules.model.record_model import GENERATION, KEY, MEMBER, SCRIPT, SETTING, USER
from audit.rules.model.state_model import name_of

Change: TypeAlias = tuple[str, str | None]

_TERM: Final = "t/"
_VALUE: Final = "v/"
_WRITES: Final = "w/"

_writes: Final = msgspec.json.Decoder(tuple[tuple[int, str, str], ...]).decode


@dataclass(slots=True)
class SnapshotContent:
    """What some records say, by their kind; those that say nothing stand under `invalid`."""

    values: dict[str, str | None] = field(default_factory=dict)
    terms: dict[int, int] = field(default_factory=dict)
    writes: dict[str, dict[int, int]] = field(default_factory=dict)
    """By the record's name: at which indexes which writes were applied."""
    gone: list[str] = field(default_factory=list)
    """Records of writes that are there no more."""
    records: dict[str, str | None] = field(default_factory=dict)
    """Those of a store for Redis clients, whatever they say."""
    membership: Membership | None = None
    """Who belongs to the cluster, if a record says it."""
    invalid: list[str] = field(default_factory=list)


def parse_records(records: Iterable[Change]) -> SnapshotContent:
    """Read records, or changes of records."""
    read = SnapshotContent()
    for name, content in records:
        try:
            _read(read, name, content)
        except ValueError:
            read.invalid.append(name)
    return read


def _read(read: SnapshotContent, name: str, content: str | None) -> None:
    if name.startswith(_VALUE):
        read.values[name.removeprefix(_VALUE)] = content
    elif name.startswith(_WRITES) and content is None:
        read.gone.append(name)
    elif name.startswith(_WRITES) and content is not None:
        read.writes[name] = {index: name_of(client, mid) for index, client, mid in _writes(content)}
    elif name.startswith(_TERM) and content is not None:
        read.terms[int(name.removeprefix(_TERM))] = int(content)
    elif name.startswith((KEY, MEMBER, GENERATION, SCRIPT, USER, SETTING)):
        read.records[name] = content
    elif name == CONFIGURATION and content is not None:
        read.records[name], read.membership = content, parse_membership(content)
    else:
        read.invalid.append(name)
