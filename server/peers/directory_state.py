"""The states of a data directory on its way into a cluster, and their form in `node.json`, without I/O.

A directory begins as `New`, and ends as `InCluster`. It gets there by forming a cluster, which it may also do from
`FoundCluster` with other addresses, or by way of `Joining`.

```
{"format":1,"disk":"c1...","cluster":"5f...","node":"0002",
 "members":[{"node":"0001","disk":"07...","address":"db1:7001"}, ... all nodes of the cluster, this one, too]}
```

The last key, `checksum`, is the CRC-32 of the bytes before its comma. The files of releases up to 0.6.0 lack it.
"""

import re
import zlib
from dataclasses import dataclass, replace
from typing import Final

import msgspec

from messages.ids import NodeId
from messages.members import Configuration
from protocol.net.hello import MemberInfo
from server.peers.identity import Identity, identity_of, member_infos

FORMAT: Final = 2
"""Format of a `node.json` that has a configuration. A file without one has format 1."""

_CHECKSUM_KEY: Final = re.compile(rb',"checksum":([0-9]{1,10})}\n$')
_FORMAT_KEY: Final = re.compile(rb'"format"\s*:\s*([0-9]{1,20})')


@dataclass(frozen=True, slots=True)
class New:
    """The directory has only its disk id. It may form a cluster, or join one."""


@dataclass(frozen=True, slots=True)
class FoundCluster:
    """It was to form a cluster at `addresses`, which had one. It forms none there, even while that one is down."""

    addresses: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Joining:
    """It has started to join a cluster, and is not a member yet. It never forms one."""


@dataclass(frozen=True, slots=True)
class InCluster:
    """It belongs to a member of a cluster."""

    identity: Identity
    has_begun: bool
    """True if the node may have voted or acknowledged entries, so that its Raft log must exist."""


DirectoryState = New | FoundCluster | Joining | InCluster


class Record(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The keys of `node.json` in all states, in their order. Only `record_of` and `state_of` interpret them."""

    format: int
    disk: str
    """The id of the directory, generated at the first start."""
    seed: str = ""
    """What `disk` derives from (`cluster_secret`). It is kept until the directory is `InCluster`."""

    # InCluster
    secret: str = ""
    cluster: str = ""
    node: str = ""
    members: tuple[MemberInfo, ...] = ()
    configuration: Configuration | None = None
    """Always present from data version 10 on. No log entry records the version at which a new cluster starts: only
    this and the database's `user_version` have it.
    """
    removed: dict[str, NodeId] = {}
    copy_of: str = ""
    begun: bool = True

    # Joining
    joins: bool = False

    # FoundCluster
    taken: tuple[str, ...] = ()


def record_of(state: DirectoryState, disk: str, seed: str = "") -> Record:
    """Return the record of a directory with this state and disk id."""
    match state:
        case New():
            return Record(format=1, disk=disk, seed=seed)
        case FoundCluster(addresses):
            return Record(format=1, disk=disk, seed=seed, taken=addresses)
        case Joining():
            return Record(format=1, disk=disk, seed=seed, joins=True)
        case InCluster(identity, has_begun):
            return Record(
                format=1 if identity.configuration is None else FORMAT,
                disk=disk,
                secret=identity.secret,
                cluster=identity.cluster,
                node=identity.node,
                members=member_infos(identity),
                configuration=identity.configuration,
                removed=dict(identity.removed),
                copy_of=identity.copy_of,
                begun=has_begun,
            )


def state_of(record: Record) -> DirectoryState | None:
    """Return the state in a record; None if it names a cluster in which no member has its disk id."""
    if record.cluster:
        identity = identity_of(record.cluster, record.disk, record.members, record.configuration)
        if identity is None:
            return None
        identity = replace(identity, removed=record.removed, copy_of=record.copy_of, secret=record.secret)
        return InCluster(identity, has_begun=record.begun)
    if record.joins:
        return Joining()
    return FoundCluster(record.taken) if record.taken else New()


def encode(record: Record) -> bytes:
    """Return the content of a `node.json` without a checksum."""
    return msgspec.json.encode(record) + b"\n"


def encode_identity(identity: Identity, *, has_begun: bool) -> bytes:
    """Return the content of a `node.json` with this identity."""
    return encode(record_of(InCluster(identity, has_begun), identity.disks[identity.node]))


def with_checksum(data: bytes) -> bytes:
    """Add the checksum to a result of `encode`."""
    return b'%b,"checksum":%d}\n' % (data[:-2], zlib.crc32(data[:-2]))


def fails_checksum(data: bytes) -> bool:
    """Return True if `data` has a checksum that does not match."""
    checksum = _CHECKSUM_KEY.search(data)
    return checksum is not None and int(checksum[1]) != zlib.crc32(data[: checksum.start()])


def has_newer_format(data: bytes) -> bool:
    """Return True if a newer release has written `data`. Its other keys may not decode."""
    declared = _FORMAT_KEY.search(data)
    return declared is not None and int(declared[1]) > FORMAT
