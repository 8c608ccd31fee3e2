"""How some nodes become a cluster: started in any order, minutes apart, all of them come to the same names.

Each has written a random name for its directory, `disk`, before anybody hears of it. It asks all addresses of
`--cluster` for theirs until all have answered in the same round. The name of the cluster and those of its nodes follow
from the sorted disks, so nobody has to agree with anybody, whoever crashes in between. Who is asked later says what was
founded, and whoever belongs to it takes that over.
"""

import fcntl
import hashlib
import os
import random
import socket
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

from messages.ids import NodeId
from server.backup.restore import restored_fingerprint, restored_version
from server.bootstrap.join import JoiningNode, JoinMethod
from server.bootstrap.responder import BootstrapResponder
from server.net.address import Address
from server.net.bind import check_advertised
from server.net.errors import ClusterError
from server.net.hello import BootstrapRequest, ClusterInfo, HelloReply, LinkRequest, MemberInfo, protocol_mismatch
from server.net.tls import Tls
from server.peers.dialer import RefusedError, dial
from server.peers.identity import Identity, IdentityFile, identity_of
from util.log_message import Level, LogMessage

RETRY_DELAY_S: Final = (0.1, 0.4)
"""Between two rounds, from - to."""

SINGLE_NODE_WAIT_S: Final = 1.0
"""So long a node that is to be a cluster of its own listens first. The members of a cluster that has lost the node of
this address look for it every half second (`server.peers.outbound`)."""


def bootstrap_node(
    directory: Path,
    *,
    address: Address,
    cluster: tuple[Address, ...],
    listener: socket.socket,
    tls: Tls | None = None,
    joining: JoinMethod | None = None,
    disk: str | None = None,
    log: Callable[[str], None],
) -> Identity:
    """Who the node of `directory` is; at its first start, wait for all others of `cluster`. Raises ClusterError.

    With `joining`, it founds nothing, and waits until a cluster that there is has taken it in. With `disk`, the
    directory must have that name.

    What the directory knows counts afterwards; a new `address` is for the caller to keep (`IdentityFile.keep`), once nobody
    else can be using the directory. `log` is told, in a sentence each, for whom this node waits, and what
    is wrong with others.
    """
    identity_file = IdentityFile(directory, disk)
    if disk not in {None, identity_file.disk}:
        raise ClusterError(f"{directory} has been used with other keys, or without any; name a new directory.")
    with _locked(directory):
        known = identity_file.identity()
        others = cluster if joining is None else joining.places
        check_advertised(address, others if known is None else ())
        if known is not None:
            who = known
        elif joining is not None:
            identity_file.mark_joining()
            who = joining.enter(
                JoiningNode(disk=identity_file.disk, address=address, listener=listener, tls=tls, log=log)
            )
        elif identity_file.is_joining:
            raise ClusterError(
                f"{directory} belongs to no cluster yet, and was to join one: start it as before, or name a new one."
            )
        else:
            who = _form_cluster(
                identity_file.disk, address, cluster or (address,), restored_fingerprint(directory), listener, tls, log
            )
            who = who.at_version(restored_version(directory))
        who = replace(who, members={**who.members, who.node: address})
        if known is None:
            identity_file.save(who, has_begun=False)
    return who


@contextmanager
def _locked(directory: Path) -> Iterator[None]:
    """One process at a time; behind the founding, the storage has a lock of its own."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    except BlockingIOError:
        raise ClusterError(f"{directory} is in use by another process; end that first, or name another one.") from None
    finally:
        os.close(descriptor)


def _form_cluster(
    disk: str,
    address: Address,
    cluster: tuple[Address, ...],
    restored: str,
    listener: socket.socket,
    tls: Tls | None,
    log: Callable[[str], None],
) -> Identity:
    if address not in cluster:
        raise ClusterError(f"{address} is not in --cluster; name all nodes there, this one, too.")
    me = BootstrapRequest(
        disk=disk, address=str(address), cluster=tuple(sorted({str(each) for each in cluster})), restored=restored
    )
    with BootstrapResponder(listener, me, tls, log) as responder:
        who = InitialClusterBootstrap(me, tls, log).run()
        missed = responder.missed(SINGLE_NODE_WAIT_S) if len(who.members) == 1 else None
    if missed is not None:
        raise ClusterError(_lost_member_error(missed, address))
    return who


def _lost_member_error(link: LinkRequest, address: Address) -> str:
    """Clients of this address would find an empty store, and what they write would be in no other."""
    member, node = link.sender.address, link.to
    return (
        f"{member} looks for node {node} of its cluster at {address}, and this directory is new. If that node has lost "
        f"its disk, add --join {member} --replace {node}; otherwise, name the directory that it had. For a cluster of "
        "its own, choose another --address."
    )


class InitialClusterBootstrap:
    """Asks the others who they are, again and again."""

    def __init__(self, me: BootstrapRequest, tls: Tls | None, log: Callable[[str], None]) -> None:
        self._me: Final = me
        self._tls: Final = tls
        self._log: Final = log
        self._said: Final[set[str]] = set()
        self._others: Final = tuple(Address.parse(each) for each in me.cluster if each != me.address)
        self._is_waiting = False

    def run(self) -> Identity:
        """Return when everybody is there."""
        while (who := self._round()) is None:
            self._is_waiting = True
            time.sleep(random.uniform(*RETRY_DELAY_S))
        return who

    def _round(self) -> Identity | None:
        """Only who is there now counts: an earlier answer may have come from a directory that is gone."""
        disks = {self._me.address: self._me.disk}
        for other in self._others:
            reply = self._ask(other)
            if isinstance(reply, ClusterInfo):
                return self._joined(other, reply)
            if isinstance(reply, BootstrapRequest):
                if objection := _objection(self._me, str(other), reply, disks):
                    self._object(objection)
                else:
                    disks[str(other)] = reply.disk
        if len(disks) == len(self._me.cluster):
            return _derive_identity(disks, self._me.disk)
        self._tell(f"Waiting for {', '.join(each for each in self._me.cluster if each not in disks)}.")
        return None

    def _ask(self, other: Address) -> HelloReply | None:
        """None: he is not there yet."""
        try:
            stream, reply = dial(other, self._me, self._tls)
        except RefusedError as error:
            self._object(str(error))
        except ClusterError:
            pass
        else:
            stream.close()
            return reply
        return None

    def _object(self, objection: str) -> None:
        """Who comes is refused, and who waits already goes on waiting, for somebody who is right."""
        if not self._is_waiting:
            raise ClusterError(f"{objection}.")
        self._tell(f"{objection}.", "warning")

    def _tell(self, sentence: str, level: Level = "info") -> None:
        if sentence not in self._said:
            self._said.add(sentence)
            self._log(LogMessage(level, "bootstrap.waiting", sentence))

    def _joined(self, other: Address, founded: ClusterInfo) -> Identity:
        """The cluster was founded while this node was away; or without it."""
        if wrong := protocol_mismatch(founded.protocol, str(other), self._me.address):
            raise ClusterError(f"{wrong}.")
        who = identity_of(founded.cluster, self._me.disk, founded.members, founded.configuration)
        if who is None:
            raise ClusterError(
                f"{other} belongs to cluster {founded.cluster[:8]} already, and this directory is new to it; "
                "start this node with the directory that it had, or with --join instead of --cluster."
            )
        return who


def _objection(me: BootstrapRequest, address: str, other: BootstrapRequest, disks: Mapping[str, str]) -> str | None:
    """Why no cluster can be founded with the node that answers at `address`; None when it can."""
    if wrong := protocol_mismatch(other.protocol, address, me.address):
        return wrong
    if other.disk in disks.values():
        twin = next(each for each, disk in disks.items() if disk == other.disk)
        return f"{address} and {twin} are one node, or have copies of one directory; give each node a new one"
    if other.cluster != me.cluster:
        return (
            f"{address} was started with --cluster {','.join(other.cluster)} and {me.address} with "
            f"{','.join(me.cluster)}; start all nodes with the same"
        )
    if other.restored != me.restored:
        return (
            f"{address} and {me.address} do not begin with the same; restore one and the same backup for each node, "
            "or for none"
        )
    if other.address != address:
        return f"who answers at {address} was started with --address {other.address}; start it with --address {address}"
    return None


def _derive_identity(disks: Mapping[str, str], disk: str) -> Identity:
    """All names follow from the disks, whoever works them out."""
    ordered = sorted((each, address) for address, each in disks.items())
    founders = tuple(
        MemberInfo(node=NodeId(f"{number:04X}"), disk=each, address=address)
        for number, (each, address) in enumerate(ordered, start=1)
    )
    who = identity_of(hashlib.sha256("".join(each for each, _ in ordered).encode()).hexdigest()[:32], disk, founders)
    assert who is not None
    return who
