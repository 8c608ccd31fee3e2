"""Who a node is, for good: its cluster, its name in it, and who else belongs to it; kept in `DIR/node.json`.

```
{"format":1,"disk":"c1...","cluster":"5f...","node":"0002",
 "members":[{"node":"0001","disk":"07...","address":"db1:7001"}, ... all nodes of the cluster, this one, too]}
```

`disk` is given at random at the first start; until the node belongs to a cluster, the file has nothing else. It is
always replaced as a whole, so that after a crash there is the one before or the one behind.

Once members have changed, `configuration` is the latest that is known to be committed, as the log has it
(`messages.members`); `member_infos` says where each was reached last. `removed` has the disks of those that were members,
each with its name: none of them ever is again. While `begun` is false, the node has promised nothing.
"""

import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

import msgspec

from messages.ids import NodeId
from messages.members import Configuration, at_version
from messages.members import Member as member  # noqa: N813  # the other one is that of first frames
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import MemberInfo
from storage.atomic_file import write_atomically
from storage.schema import PRIVATE, sync

FILE: Final = "node.json"
FORMAT: Final = 2
"""Of files with a configuration; those without one have format 1, and every release reads them."""

REMOVED_MAX: Final = 1000
"""So many directories that were removed are remembered."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """Who a node is, for good, and who else belongs to its cluster as far as it knows.

    `member_infos` are all nodes of the cluster, this one included, each with the address under which it was last known.
    `disks` says which directory belongs to which of them. `configuration` is None while they are the founders.
    `removed` says of directories whose they were, as far as this node has seen them go.
    """

    cluster: str
    node: NodeId
    members: Mapping[NodeId, Address]
    disks: Mapping[NodeId, str]
    configuration: Configuration | None = None
    removed: Mapping[str, NodeId] = field(default_factory=dict)

    @property
    def last_configuration(self) -> Configuration:
        """The latest that is known to be committed: that of the founding, if there was no other."""
        if self.configuration is not None:
            return self.configuration
        members = tuple(
            member(node=node, disk=self.disks[node], address=str(address)) for node, address in self.members.items()
        )
        return Configuration(members=members, next=len(members) + 1)

    def at_version(self, version: int) -> "Identity":
        """The same node, in a cluster whose data are of that version, if that is newer."""
        known = self.last_configuration
        raised = at_version(known, version)
        return self if raised is known else replace(self, configuration=raised)

    def has_removed(self, node: NodeId) -> bool:
        """Whether there was a member of that name; of who is newer than what is known here, nobody can say that."""
        known = self.last_configuration
        return node not in self.members and int(node, 16) < known.next

    def with_configuration(self, configuration: Configuration) -> "Identity":
        """The same node, in a cluster of other members; who has said lately where he is stays there."""
        before = {each.node: each.address for each in self.last_configuration.members}
        addresses = {
            each.node: self.members[each.node]
            if each.node in self.members and before.get(each.node) == each.address
            else Address.parse(each.address)
            for each in configuration.members
        }
        disks = {each.node: each.disk for each in configuration.members}
        gone = {disk: node for node, disk in self.disks.items() if node not in disks}
        removed = dict(list({**self.removed, **gone}.items())[-REMOVED_MAX:])
        return replace(self, members=addresses, disks=disks, configuration=configuration, removed=removed)


class _File(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    format: int
    disk: str
    cluster: str = ""
    node: str = ""
    members: tuple[MemberInfo, ...] = ()
    configuration: Configuration | None = None
    removed: dict[str, NodeId] = {}
    begun: bool = True
    joins: bool = False
    """It was to become a member of a cluster that there is, and belongs to none yet."""


class IdentityFile:
    """The file `node.json` in the directory of one node; whatever is wrong with it raises ClusterError."""

    def __init__(self, directory: Path, disk: str | None = None) -> None:
        """A new directory is called `disk`, if it is not to have a name by chance."""
        self.directory: Final = directory
        self.disk: Final = self._disk(disk or secrets.token_hex(16))

    def _disk(self, disk: str) -> str:
        """What tells this directory from all others; it is durable before anybody hears of it."""
        if (known := self._read()) is not None:
            return known.disk
        try:
            self.directory.mkdir(PRIVATE, parents=True, exist_ok=True)
            sync(self.directory.parent)
        except OSError as error:
            raise ClusterError(f"{self.directory} cannot be made: {error.strerror}.") from None
        self._write(_File(format=1, disk=disk))
        return disk

    def identity(self) -> Identity | None:
        """Who this node is; None before its cluster is founded."""
        known = self._read()
        if known is None or not known.cluster:
            return None
        who = identity_of(known.cluster, known.disk, known.members, known.configuration)
        return None if who is None else replace(who, removed=known.removed)

    @property
    def has_begun(self) -> bool:
        """Whether the node may have promised anything, so that its log must be there."""
        known = self._read()
        return known is not None and bool(known.cluster) and known.begun

    def mark_joining(self) -> None:
        """Return when it is durable that this directory is to join a cluster; from now on, it founds none."""
        self._write(_File(format=1, disk=self.disk, joins=True))

    @property
    def is_joining(self) -> bool:
        """Whether it was, and belongs to none yet."""
        known = self._read()
        return known is not None and known.joins

    def save(self, who: Identity, *, has_begun: bool = True) -> None:
        """Return when `who` is durable."""
        content = _File(
            format=1 if who.configuration is None else FORMAT,
            disk=self.disk,
            cluster=who.cluster,
            node=who.node,
            members=member_infos(who),
            configuration=who.configuration,
            removed=dict(who.removed),
            begun=has_begun,
        )
        self._write(content)

    def _read(self) -> _File | None:
        path = self.directory / FILE
        try:
            data = path.read_bytes()
            known = msgspec.json.decode(data, type=_File)
        except FileNotFoundError:
            return None
        except OSError as error:
            raise ClusterError(f"{path} cannot be read: {error.strerror}.") from None
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise ClusterError(f"{path} is damaged ({error}); put back a copy of this one file.") from None
        if known.format > FORMAT:
            raise ClusterError(f"{path} was written by a later version; start that one.")
        return known

    def _write(self, content: _File) -> None:
        path = self.directory / FILE
        try:
            write_atomically(path, msgspec.json.encode(content) + b"\n")
        except OSError as error:
            raise ClusterError(f"{path} cannot be written: {error.strerror}.") from None


def identity_of(
    cluster: str, disk: str, known: tuple[MemberInfo, ...], configuration: Configuration | None = None
) -> Identity | None:
    """Who the one of the `known` members is that has `disk`; None when nobody has it."""
    me = next((each.node for each in known if each.disk == disk), None)
    if me is None:
        return None
    return Identity(
        cluster=cluster,
        node=me,
        members={each.node: Address.parse(each.address) for each in known},
        disks={each.node: each.disk for each in known},
        configuration=configuration,
    )


def member_infos(who: Identity) -> tuple[MemberInfo, ...]:
    """All nodes of a cluster, as files and first frames have them."""
    return tuple(
        MemberInfo(node=node, disk=who.disks[node], address=str(address)) for node, address in who.members.items()
    )
