"""Cluster bootstrap: nodes started in any order, even minutes apart, derive the same cluster id and node ids.

Each node stores a random disk id for its data directory before it contacts any other. It then asks all addresses of
`--cluster` for their disk ids, until all have given the same reply in two successive rounds. The cluster id and the
node ids are derived from the sorted disk ids, so no consensus is needed, and any node may crash at any point. A node
that has finished replies with the member list, which a slower node on that list adopts.

The nodes must have the same password, or none. The cluster's secret is derived from the seeds in their replies
(`server.peers.cluster_secret`).

An empty cluster starts at the newest data version that all its nodes support. Raising the version later needs every
node, so a new cluster that has lost one would otherwise refuse the newer commands.
"""

import hashlib
import random
import socket
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

from messages.ids import NodeId
from messages.versions import FLOOR, NEWEST
from protocol.net.address import HostPort
from protocol.net.bind import check_advertised
from protocol.net.errors import ClusterError
from protocol.net.hello import (
    BootstrapRequest,
    ClusterInfo,
    HelloReply,
    LinkRequest,
    MemberInfo,
    describe_too_old,
    protocol_mismatch,
)
from protocol.net.tls import Tls
from server.backup.restore import restored_fingerprint, restored_needs_login, restored_version
from server.bootstrap.auto_replace import AutoReplacement
from server.bootstrap.damaged_copy import finish_setting_aside
from server.bootstrap.directory_lock import locked
from server.bootstrap.join import JoiningNode, JoinMethod
from server.bootstrap.responder import BootstrapResponder
from server.peers.cluster_secret import new_secret, secret_from
from server.peers.dialer import CertificateError, RefusedError, ask
from server.peers.directory_state import FoundCluster, Joining
from server.peers.identity import Identity, identity_in, identity_of
from server.peers.identity_file import FILE, IdentityFile
from storage.schema import replicas_in
from util.log_message import Level, LogMessage

RETRY_DELAY_S: Final = (0.1, 0.4)
"""Range of the random delay in seconds between two rounds of bootstrap requests."""

FORMER_PEERS_WAIT_S: Final = 1.0
"""Seconds that a single new node, or one with `--auto-replace`, waits for a peer that expects a member at its address.

If an existing cluster has lost the node at this address, its members dial it at least every half second
(`server.peers.outbound`).
"""


class ClusterExistsError(ClusterError):
    """There is evidence of a cluster at these addresses, of which this data directory is not a member."""


def bootstrap_node(
    directory: Path,
    *,
    address: HostPort,
    cluster: tuple[HostPort, ...],
    listener: socket.socket,
    tls: Tls | None = None,
    joining: JoinMethod | None = None,
    auto_replace: bool = False,
    disk: str | None = None,
    read_password: Callable[[], bytes | None] = lambda: None,
    log: Callable[[str], None],
) -> Identity:
    """Return the identity of the node in `directory`; at its first start, form a cluster or join one.

    Forming a cluster blocks until all nodes of `cluster` are up. With `joining`, it blocks instead until an existing
    cluster has added this node. With `auto_replace`, it joins if a node of `cluster` already belongs to a cluster.
    If `disk` is given, the directory must have that disk id. Raises ClusterError.

    At later starts the stored identity is used. The caller must save a changed `address` (`IdentityFile.save`), once no
    other process can be using the directory. `log` receives messages about the nodes that are missing or misconfigured.
    """
    identity_file = IdentityFile(directory, disk)
    if disk not in {None, identity_file.disk}:
        raise ClusterError(
            f"{directory} was created with a different node key, or without one; use a new data directory."
        )
    with locked(directory):
        known = identity_file.identity()
        others = cluster if joining is None else joining.places
        check_advertised(address, others if known is None else ())
        node = JoiningNode(
            disk=identity_file.disk,
            address=address,
            listener=listener,
            tls=tls,
            log=log,
            check_directory=identity_file.check_unchanged,
            seed=identity_file.seed,
            read_password=read_password,
        )
        if known is not None:
            identity = known
            finish_setting_aside(directory, known.node)
        elif joining is not None:
            identity_file.enter(Joining())
            identity = joining.enter(node)
        elif identity_file.state() == Joining() and auto_replace:
            identity = AutoReplacement(node, cluster).run()
        elif identity_file.state() == Joining():
            raise ClusterError(
                f"{directory} has not finished joining a cluster; start it with the same options as before, or use a "
                "new data directory."
            )
        else:
            identity = _form_or_replace(node, identity_file, cluster or (address,), auto_replace=auto_replace)
        identity = replace(identity, members={**identity.members, identity.node: address})
        if known is None:
            identity_file.save(identity, has_begun=False)
    return identity


def _form_or_replace(
    node: JoiningNode, file: IdentityFile, cluster: tuple[HostPort, ...], *, auto_replace: bool
) -> Identity:
    """Form a cluster, unless there is evidence of an existing one; with `auto_replace`, join that instead."""
    directory, addresses = file.directory, tuple(sorted(map(str, cluster)))
    restored = restored_fingerprint(directory)
    if restored and len(cluster) > 1 and not node.password() and restored_needs_login(directory):
        raise ClusterError(
            "The restored data has a password, or restricts the user 'default', so start each node with the same "
            "--password-file; otherwise any process could pose as a node of the new cluster. If there was no password, "
            "choose one, which 'default' then needs unless it has 'nopass'. If it is lost, give them a new one, and "
            "reset it once they run."
        )
    replaces = auto_replace and not restored and len(cluster) > 1
    if evidence := _local_evidence(directory, is_taken=not restored and file.state() == FoundCluster(addresses)):
        if not replaces:
            raise ClusterExistsError(evidence)
    else:
        try:
            wait_s = FORMER_PEERS_WAIT_S if auto_replace or len(cluster) == 1 else 0
            return _form_cluster(node, cluster, restored, wait_s).at_version(restored_version(directory))
        except ClusterExistsError:
            if not replaces:
                file.enter(FoundCluster(addresses))
                raise
    file.enter(Joining())  # so that it forms no cluster even if the others lose their data too
    return AutoReplacement(node, cluster).run()


def _local_evidence(directory: Path, *, is_taken: bool) -> str:
    """Return the reason why a directory without an identity must not form a cluster; empty if it may."""
    if found := replicas_in(directory):
        return (
            f"{found[0]} has a node's data, but {directory} has no node.json for it, so no new cluster is formed. "
            "Restore that file from a copy, replace the node, or rescue the data with 'typed-raft restore --from'."
        )
    if is_taken:
        return (
            "An earlier start has found an existing cluster at this node's addresses, so no new one is formed. Mount "
            "the original data directory, or use --join without --cluster, and --replace if that is lost. "
            f"For a new, empty cluster, delete {directory / FILE}."
        )
    return ""


def _form_cluster(node: JoiningNode, cluster: tuple[HostPort, ...], restored: str, wait_s: float) -> Identity:
    address, tls, log = node.address, node.tls, node.log
    if address not in cluster:
        raise ClusterError(f"{address} is not in --cluster; list all nodes there, including this one.")
    # An earlier release's directory has no seed with which to fetch the secret, so the members must agree on one later.
    knows = NEWEST if node.seed or len(cluster) == 1 else FLOOR
    me = BootstrapRequest(
        disk=node.disk,
        address=str(address),
        cluster=tuple(sorted({str(each) for each in cluster})),
        restored=restored,
        knows=knows,
        password=node.password(),
        seed=node.seed or new_secret(),
    )
    with BootstrapResponder(node.listener, me, tls, log, node.check_directory) as responder:
        bootstrap = InitialClusterBootstrap(me, tls, log, node.check_directory)
        identity = bootstrap.run()
        if bootstrap.is_adopted or (restored and len(cluster) > 1):  # a restore replaces the old cluster on purpose
            return identity
        link = responder.wait_for_link(wait_s)
    if link is not None and link.sender.cluster != identity.cluster:
        raise ClusterExistsError(_lost_member_error(link, address))
    return identity


def _lost_member_error(link: LinkRequest, address: HostPort) -> str:
    """Return the error text for a new directory at an address where an existing cluster expects a member.

    If the node started, clients of this address would see an empty store, and their writes would not reach the cluster.
    """
    member, node = link.sender.address, link.to
    return (
        f"{member} expects node {node} of its cluster at {address}, but this data directory is new. If that node has "
        f"lost its disk, omit any --cluster and add --join {member} --replace {node}; otherwise, use its original data "
        "directory. To start a separate cluster, choose another --address."
    )


class InitialClusterBootstrap:
    """Polls the other initial members for their disk ids, until the cluster's identity can be derived."""

    def __init__(
        self,
        me: BootstrapRequest,
        tls: Tls | None,
        log: Callable[[str], None],
        check_directory: Callable[[], None] = lambda: None,
    ) -> None:
        self._check_directory: Final = check_directory
        self._me: Final = me
        self._tls: Final = tls
        self._log: Final = log
        self._logged: Final[set[str]] = set()
        self._others: Final = tuple(HostPort.parse(each) for each in me.cluster if each != me.address)
        self._is_waiting = False
        self.is_adopted = False

    def run(self) -> Identity:
        """Block until two successive rounds give the same identity. Raises ClusterError.

        One round could find each node empty at a different moment, while the data of a cluster comes and goes.
        """
        previous = None
        while True:
            self._check_directory()
            identity = self._round()
            if identity is not None and (self.is_adopted or identity == previous):
                return identity
            if identity is None or previous is not None:
                self._is_waiting = True
                time.sleep(random.uniform(*RETRY_DELAY_S))
            previous = identity

    def _round(self) -> Identity | None:
        """Query all other nodes once; returns None if any is missing.

        Replies of earlier rounds do not count, since their data directories may have been replaced since.
        """
        disks, version = {self._me.address: self._me.disk}, self._me.knows
        replies, seeds = {}, [self._me.seed]
        for other in self._others:
            reply = replies[other] = self._ask(other)
            if isinstance(reply, ClusterInfo):
                return self._joined(other, reply)
        for other, reply in replies.items():
            if isinstance(reply, BootstrapRequest) and not reply.cluster:
                self._log_once(f"{other} is joining an existing cluster, and will not form a new one.", "warning")
            elif isinstance(reply, BootstrapRequest):
                if objection := _objection(self._me, str(other), reply, disks):
                    self._handle_conflict(objection)
                else:
                    disks[str(other)], version = reply.disk, min(version, reply.knows)
                    seeds.append(reply.seed)
        if len(disks) == len(self._me.cluster):
            identity = replace(_derive_identity(disks, self._me.disk), secret=secret_from(seeds))
            return identity if self._me.restored else identity.at_version(version)
        self._log_once(f"Waiting for {', '.join(each for each in self._me.cluster if each not in disks)}.")
        return None

    def _ask(self, other: HostPort) -> HelloReply | None:
        """Send the bootstrap request to one node; returns None if it is unreachable or refuses."""
        try:
            return ask(other, self._me, self._tls)
        except RefusedError as error:
            self._handle_conflict(str(error))
        except CertificateError as error:
            self._log_once(f"Cannot connect to {error}.", "warning")
        except ClusterError:
            pass
        return None

    def _handle_conflict(self, objection: str) -> None:
        """Handle a node with which no cluster can be formed: raise ClusterError in the first round, and only log it
        later.

        So of two nodes with conflicting options, the one that starts last exits, and the other keeps waiting for a
        correctly configured one.
        """
        if not self._is_waiting:
            raise ClusterError(f"{objection}.")
        self._log_once(f"{objection}.", "warning")

    def _log_once(self, text: str, level: Level = "info") -> None:
        if text not in self._logged:
            self._logged.add(text)
            self._log(LogMessage(level, "bootstrap.waiting", text))

    def _joined(self, other: HostPort, founded: ClusterInfo) -> Identity:
        """Adopt the identity from an already formed cluster; raises ClusterError if this node is not a member."""
        if wrong := protocol_mismatch(founded.protocol, str(other), self._me.address):
            raise ClusterError(f"{wrong}.")
        identity = identity_in(founded, self._me.disk)
        if identity is None:
            raise ClusterExistsError(
                f"{other} already belongs to cluster {founded.cluster[:8]}, and this data directory is not a member's; "
                "start this node with its original data directory, or use --join in place of --cluster, and --replace "
                "if it has lost that."
            )
        self.is_adopted = True
        return identity


def _objection(me: BootstrapRequest, address: str, other: BootstrapRequest, disks: Mapping[str, str]) -> str | None:
    """Return the reason why no cluster can be formed with the node that replied at `address`, or None."""
    if wrong := protocol_mismatch(other.protocol, address, me.address):
        return wrong
    if other.disk in disks.values():
        twin = next(each for each, disk in disks.items() if disk == other.disk)
        return f"{address} and {twin} are the same node, or have copies of one data directory; give each node a new one"
    if other.cluster != me.cluster:
        return (
            f"{address} was started with --cluster {','.join(other.cluster)} and {me.address} with "
            f"{','.join(me.cluster)}; start all nodes with the same list"
        )
    if other.restored != me.restored:
        return (
            f"{address} and {me.address} have different initial data; restore the same backup for each node, "
            "or for none"
        )
    if other.address != address:
        return f"the node at {address} was started with --address {other.address}; start it with --address {address}"
    return None if other.seed else describe_too_old(address)  # `knows` cannot tell: see `_form_cluster`


def _derive_identity(disks: Mapping[str, str], disk: str) -> Identity:
    """Derive the cluster id and the node ids from the sorted disk ids, so that every node gets the same result."""
    ordered = sorted((each, address) for address, each in disks.items())
    founders = tuple(
        MemberInfo(node=NodeId(f"{number:04X}"), disk=each, address=address)
        for number, (each, address) in enumerate(ordered, start=1)
    )
    identity = identity_of(
        hashlib.sha256("".join(each for each, _ in ordered).encode()).hexdigest()[:32], disk, founders
    )
    assert identity is not None
    return identity
