"""`--auto-replace` for a node whose files are damaged: it joins in its own place, and then sets its files aside.

The join comes first. Its commit proves that a majority works without this node, and until then no file changes. The new
disk ID is not stored before that, because a later request supersedes an unfinished replacement.
"""

import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from messages.ids import NodeId
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import Tls
from server.bootstrap.auto_replace import AutoReplacement, DamagedMember
from server.bootstrap.damaged_copy import DAMAGED, check_writable, damaged_copy_in, set_aside
from server.bootstrap.directory_lock import locked
from server.bootstrap.join import JoiningNode
from server.peers.cluster_secret import disk_of, new_secret
from server.peers.identity_file import FILE, DirectoryChangedError, IdentityDamagedError, IdentityFile
from storage import DamageError
from storage.schema import replicas_in
from util.log_message import LogMessage


def heal(
    directory: Path,
    damage: DamageError | IdentityDamagedError,
    *,
    address: HostPort,
    cluster: tuple[HostPort, ...],
    listener: socket.socket,
    tls: Tls | None,
    log: Callable[[str], None],
    read_password: Callable[[], bytes | None] = lambda: None,
) -> None:
    """Block until the directory has the identity of a new member, and no data. Raises ClusterError or StorageError.

    `damage` is raised again if the directory has never been a member's, or the cluster has no other node.
    """
    with locked(directory):
        old = _member_in(directory)
        if old is None or set(cluster) <= {address}:
            raise damage
        problem = f"{directory} is damaged: {damage.fault}"
        if copy := damaged_copy_in(directory):
            raise ClusterError(
                f"{problem}. The node has replaced itself before, so check its disk. To let it do so again, delete "
                f"{copy} or move it elsewhere."
            )
        check_writable(directory)  # otherwise every start would add a member that never runs
        text = f"{problem}. This node will replace itself once the other nodes have a majority; its files are kept."
        log(LogMessage("error", "storage.damaged", text, reason=damage.fault))
        found = _identity_bytes(directory)

        def check_directory() -> None:
            if _identity_bytes(directory) != found:
                raise DirectoryChangedError(directory)

        seed = new_secret()
        node = JoiningNode(
            disk=disk_of(seed),
            seed=seed,
            read_password=read_password,
            address=address,
            listener=listener,
            tls=tls,
            log=log,
            check_directory=check_directory,
        )
        new = AutoReplacement(node, cluster, old).run()
        check_directory()
        set_aside(directory, replace(new, members={**new.members, new.node: address}))
    path = directory / DAMAGED
    text = f"Moved the damaged files of node {old.node} to {path}. This node continues as node {new.node}."
    log(LogMessage("warning", "storage.set_aside", text, path=path))


def _member_in(directory: Path) -> DamagedMember | None:
    """Return the member whose data the directory has. Without a readable identity, its folder's name tells the ID."""
    with suppress(IdentityDamagedError):
        known = IdentityFile(directory).identity()
        return None if known is None else DamagedMember(known.node, known.cluster)
    folders = replicas_in(directory)
    return DamagedMember(NodeId(folders[0].name), None) if len(folders) == 1 else None


def _identity_bytes(directory: Path) -> bytes | None:
    try:
        return (directory / FILE).read_bytes()
    except OSError:
        return None
