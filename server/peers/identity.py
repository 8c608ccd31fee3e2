"""A node's permanent identity (cluster id, node id and member list), stored in `DIR/node.json`.

```
{"format":1,"disk":"c1...","cluster":"5f...","node":"0002",
 "members":[{"node":"0001","disk":"07...","address":"db1:7001"}, ... all nodes of the cluster, this one, too]}
```

`disk` is the id of the data directory, generated at the first start. Until the node belongs to a cluster, the file has
only that and the directory's `seed`. From then on, it has the cluster's `secret` (`server.peers.cluster_secret`). The
file is replaced atomically, so a crash leaves either the old or the new content.

After a membership change, `configuration` is the latest one known to be committed, in the form of the log
(`messages.members`), and `members` has the address at which each was last reached. `removed` maps the disk ids of
former members to their node ids; these can never rejoin. While `begun` is false, the node has not voted or acknowledged
any entry. `copy_of` is the original's address if the members have refused this directory as a copy; it starts no more,
unless `recover` makes it a new cluster.

The last key, `checksum`, is the CRC-32 of the bytes before its comma. The files of releases up to 0.6.0 lack it.

From data version 10 on, the file always has a `configuration`. No log entry records the version at which a new cluster
starts: only this file and the database's `user_version` have it.
"""

import errno
import os
import re
import threading
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from messages.ids import NodeId
from messages.members import Configuration, Member, at_version
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import ClusterInfo, MemberInfo
from server.peers.cluster_secret import disk_of, new_secret
from storage.files.atomic_file import opened_directory, write_atomically_in
from storage.schema import PRIVATE, sync
from util.systems import drop_cached_pages, full_sync
from util.typed_json import decode_json

FILE: Final = "node.json"
FORMAT: Final = 2
"""Format of a `node.json` that has a configuration. A file without one has format 1."""

REMOVED_MAX: Final = 1000
"""Maximum number of removed members whose disk ids are remembered."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """A node's permanent identity, and the members of its cluster as far as it knows them.

    `members` maps all nodes, including this one, to their last known addresses, and `disks` to their disk ids.
    `configuration` is None until the initial configuration changes. `removed` maps disk ids to the node ids of the
    former members whose removal this node has seen.
    """

    cluster: str
    node: NodeId
    members: Mapping[NodeId, HostPort]
    disks: Mapping[NodeId, str]
    configuration: Configuration | None = None
    removed: Mapping[str, NodeId] = field(default_factory=dict)
    copy_of: str = ""
    """The address of the original, if the members have refused this node's directory as a copy."""
    secret: str = field(default="", repr=False)
    """The cluster's secret. It is empty until a cluster of an earlier release has begun to agree on one."""

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other members."""
        return tuple(node for node in self.members if node != self.node)

    @property
    def last_configuration(self) -> Configuration:
        """The latest configuration known to be committed; that of the initial members if it has never changed."""
        if self.configuration is not None:
            return self.configuration
        members = tuple(
            Member(node=node, disk=self.disks[node], address=str(address)) for node, address in self.members.items()
        )
        return Configuration(members=members, next=len(members) + 1)

    def at_version(self, version: int) -> Identity:
        """Return this identity with the cluster's data version raised to `version`, if that is newer."""
        known = self.last_configuration
        raised = at_version(known, version)
        return self if raised is known else replace(self, configuration=raised)

    def has_removed(self, node: NodeId) -> bool:
        """Return True if `node` is a former member. An id newer than the known configuration is not one."""
        known = self.last_configuration
        return node not in self.members and int(node, 16) < known.next

    def with_configuration(self, configuration: Configuration) -> Identity:
        """Return this identity with the members of `configuration`.

        A member keeps its last known address unless the configuration changes its address.
        """
        before = {each.node: each.address for each in self.last_configuration.members}
        addresses = {
            each.node: self.members[each.node]
            if each.node in self.members and before.get(each.node) == each.address
            else HostPort.parse(each.address)
            for each in configuration.members
        }
        disks = {each.node: each.disk for each in configuration.members}
        gone = {disk: node for node, disk in self.disks.items() if node not in disks}
        removed = dict(list({**self.removed, **gone}.items())[-REMOVED_MAX:])
        return replace(self, members=addresses, disks=disks, configuration=configuration, removed=removed)


class _File(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    format: int
    disk: str
    seed: str = ""
    secret: str = ""
    cluster: str = ""
    node: str = ""
    members: tuple[MemberInfo, ...] = ()
    configuration: Configuration | None = None
    removed: dict[str, NodeId] = {}
    copy_of: str = ""
    begun: bool = True
    joins: bool = False
    """True if the node has started to join an existing cluster, and is not a member yet."""
    taken: tuple[str, ...] = ()
    """The addresses with which the node was to form a cluster, when it found that they have one already."""


_FLIPPED_BYTES_MAX: Final = 2
_CHECKSUM_KEY: Final = re.compile(rb',"checksum":([0-9]{1,10})}\n$')
_FORMAT_KEY: Final = re.compile(rb'"format"\s*:\s*([0-9]{1,20})')


class DirectoryChangedError(ClusterError):
    """The data directory is no longer the one that this process began with."""

    def __init__(self, directory: Path) -> None:
        super().__init__(
            f"{directory} was replaced while the node was starting, probably by a late mount. Its identity and data "
            "are untouched; start the node again."
        )


class IdentityDamagedError(ClusterError):
    """`node.json` does not have what a node has written."""

    def __init__(self, directory: Path, reason: str) -> None:
        super().__init__(f"{directory / FILE} is damaged ({reason}); restore this file from a copy.")
        self.fault: Final = f"{FILE} cannot be read ({reason})"


class IdentityFile:
    """Reads and writes `node.json` in a node's data directory; all failures raise ClusterError.

    It replaces only the identity that it first found or has written, never that of a volume which was mounted since.
    """

    def __init__(self, directory: Path, disk: str | None = None) -> None:
        """Create the file if it is missing. A new directory gets the id `disk`, or that of a random seed."""
        self.directory: Final = directory
        self._owner: tuple[str, str] | None = None
        """The disk id and the cluster id that the file must have; None if it must not exist."""
        self._intact: tuple[os.stat_result, bytes] | None = None
        """The directory and the content of the file, as this process first found it or has last written it."""
        self._lock: Final = threading.Lock()
        known = self._read_or_create(disk)
        self.disk: Final = known.disk
        self.seed: Final = known.seed

    def _read_or_create(self, disk: str | None) -> _File:
        """Return the stored content, or else store a disk id: it must be durable before any peer learns it."""
        if (known := self._read()) is not None:
            self._owner = known.disk, known.cluster
            return known
        try:
            self.directory.mkdir(PRIVATE, parents=True, exist_ok=True)
            sync(self.directory.parent)
        except OSError as error:
            raise ClusterError(f"Cannot create {self.directory}: {error.strerror}.") from None
        seed = "" if disk else new_secret()
        self._write(created := _File(format=1, disk=disk or disk_of(seed), seed=seed))
        return created

    def identity(self) -> Identity | None:
        """Return the stored identity, or None if the node belongs to no cluster yet."""
        known = self._read()
        if known is None or not known.cluster:
            return None
        identity = identity_of(known.cluster, known.disk, known.members, known.configuration)
        if identity is None:
            raise IdentityDamagedError(self.directory, "no member has its disk id")
        return replace(identity, removed=known.removed, copy_of=known.copy_of, secret=known.secret)

    @property
    def has_begun(self) -> bool:
        """True if the node may have voted or acknowledged entries, so that its Raft log must exist."""
        known = self._read()
        return known is not None and bool(known.cluster) and known.begun

    def mark_joining(self) -> None:
        """Record durably that this directory is joining a cluster, so that a restart cannot bootstrap a new one."""
        self._write(_File(format=1, disk=self.disk, seed=self.seed, joins=True))

    @property
    def is_joining(self) -> bool:
        """True if the node has started to join a cluster, and is not a member yet."""
        known = self._read()
        return known is not None and known.joins

    def mark_taken(self, addresses: tuple[str, ...]) -> None:
        """Record durably that these addresses have a cluster, so that a restart forms none while it is down."""
        self._write(_File(format=1, disk=self.disk, seed=self.seed, taken=addresses))

    def is_taken(self, addresses: tuple[str, ...]) -> bool:
        """Return True if an earlier start has found a cluster at these addresses."""
        known = self._read()
        return known is not None and known.taken == addresses

    def check_unchanged(self, opened: int | None = None) -> None:
        """Raise DirectoryChangedError if the directory, or its descriptor `opened`, has another identity by now."""
        known = self._read(opened)
        if (None if known is None else (known.disk, known.cluster)) != self._owner:
            raise DirectoryChangedError(self.directory)

    def save(self, identity: Identity, *, has_begun: bool = True) -> None:
        """Write the identity to `node.json`, and return once it is durable."""
        self._write(_file_of(identity, self.disk, has_begun=has_begun))

    def repair(self) -> bool:
        """Write the file anew if it is damaged, and then return True. Raises OSError."""
        with self._lock, opened_directory(self.directory) as opened:
            if self._intact is None or not self._is_damaged(opened):
                return False
            write_atomically_in(opened, Path(FILE), self._intact[1])
            return True

    def _is_damaged(self, opened: int) -> bool:
        """Return True if the file in the original directory is unreadable or changed, but not into another identity."""
        if self._intact is None or not os.path.samestat(os.fstat(opened), self._intact[0]):
            return False
        try:
            with open(FILE, "rb", opener=partial(os.open, dir_fd=opened)) as file:
                drop_cached_pages(file.fileno())
                decode_json(found := file.read(), _File)
        except FileNotFoundError:
            return False
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            return True
        except msgspec.DecodeError, UnicodeDecodeError:
            return True
        _, intact = self._intact
        is_flipped = len(found) == len(intact) and 0 < sum(map(int.__ne__, found, intact)) <= _FLIPPED_BYTES_MAX
        return is_flipped or _fails_checksum(found)

    def _read(self, opened: int | None = None) -> _File | None:
        path = self.directory / FILE
        try:
            with open(path if opened is None else FILE, "rb", opener=partial(os.open, dir_fd=opened)) as file:
                data = file.read()
            if _fails_checksum(data):
                raise IdentityDamagedError(self.directory, "its checksum does not match")
            if (declared := _FORMAT_KEY.search(data)) and int(declared[1]) > FORMAT:  # its other keys may not decode
                raise ClusterError(f"{path} was written by a newer release; start the node with that release.")
            known = decode_json(data, _File)
            self._intact = self._intact or (self.directory.stat(), data)
        except FileNotFoundError:
            return None
        except OSError as error:
            if error.errno == errno.EIO:
                raise IdentityDamagedError(self.directory, "the disk cannot read it") from None
            raise ClusterError(f"Cannot read {path}: {error.strerror}.") from None
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise IdentityDamagedError(self.directory, str(error)) from None
        return known

    def _write(self, content: _File) -> None:
        path = self.directory / FILE
        try:
            with self._lock, opened_directory(self.directory) as opened:
                if not self._is_damaged(opened):
                    self.check_unchanged(opened)
                data = msgspec.json.encode(content) + b"\n"
                if not _has_content(opened, data):  # as an earlier release wrote it
                    data = b'%b,"checksum":%d}\n' % (data[:-2], zlib.crc32(data[:-2]))
                if _has_content(opened, data):  # so that a restart needs no disk space
                    full_sync(opened)
                else:
                    write_atomically_in(opened, Path(FILE), data)
                self._owner, self._intact = (content.disk, content.cluster), (os.fstat(opened), data)
        except OSError as error:
            raise ClusterError(f"Cannot write {path}: {error.strerror}.") from None


def _fails_checksum(data: bytes) -> bool:
    checksum = _CHECKSUM_KEY.search(data)
    return checksum is not None and int(checksum[1]) != zlib.crc32(data[: checksum.start()])


def _has_content(opened: int, data: bytes) -> bool:
    try:
        with open(FILE, "rb", opener=partial(os.open, dir_fd=opened)) as file:
            return file.read() == data
    except OSError:
        return False


def _file_of(identity: Identity, disk: str, *, has_begun: bool) -> _File:
    return _File(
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


def encode_identity(identity: Identity, *, has_begun: bool) -> bytes:
    """Return the content of a `node.json` with this identity."""
    return msgspec.json.encode(_file_of(identity, identity.disks[identity.node], has_begun=has_begun)) + b"\n"


def identity_of(
    cluster: str, disk: str, known: tuple[MemberInfo, ...], configuration: Configuration | None = None
) -> Identity | None:
    """Build the identity of the member in `known` whose disk id is `disk`; returns None if there is none."""
    me = next((each.node for each in known if each.disk == disk), None)
    if me is None:
        return None
    return Identity(
        cluster=cluster,
        node=me,
        members={each.node: HostPort.parse(each.address) for each in known},
        disks={each.node: each.disk for each in known},
        configuration=configuration,
    )


def identity_in(info: ClusterInfo, disk: str) -> Identity | None:
    """Build the identity that a member's reply gives the directory `disk`; returns None if that is no member's."""
    identity = identity_of(info.cluster, disk, info.members, info.configuration)
    return None if identity is None else replace(identity, secret=info.secret)


def describe_copy(directory: Path, identity: Identity) -> str:
    """Return the reason why a node whose identity has `copy_of` does not run."""
    return (
        f"This node is a copy: the members refused {directory} because node {identity.node} was already running at "
        f"{identity.copy_of}. A copy lacks acknowledged writes, so it cannot run. Delete {directory}; to add this "
        "machine to the cluster, start it with an empty directory and --join or an invitation."
    )


def member_infos(identity: Identity) -> tuple[MemberInfo, ...]:
    """Return all members in the form that `node.json` and handshakes use."""
    return tuple(
        MemberInfo(node=node, disk=identity.disks[node], address=str(address))
        for node, address in identity.members.items()
    )
