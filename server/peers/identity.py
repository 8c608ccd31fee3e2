"""A node's permanent identity: its cluster id, its node id and the member list. `identity_file` stores it."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from messages.ids import NodeId
from messages.members import Configuration, Member, at_version
from protocol.net.address import HostPort
from protocol.net.hello import ClusterInfo, MemberInfo

REMOVED_MAX: Final = 1000
"""Maximum number of removed members whose disk ids are remembered."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """A node's permanent identity, and the members of its cluster as far as it knows them.

    `members` maps all nodes, including this one, to their last known addresses, and `disks` to their disk ids.
    `configuration` is the latest one known to be committed, and None until the initial one changes. `removed` maps disk
    ids to the node ids of the former members whose removal this node has seen; these can never rejoin.
    """

    cluster: str
    node: NodeId
    members: Mapping[NodeId, HostPort]
    disks: Mapping[NodeId, str]
    configuration: Configuration | None = None
    removed: Mapping[str, NodeId] = field(default_factory=dict)
    copy_of: str = ""
    """The address of the original, if the members have refused this node's directory as a copy. It then starts no
    more, unless `recover` makes it a new cluster.
    """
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
