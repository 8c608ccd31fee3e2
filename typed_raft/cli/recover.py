"""`typed-raft recover`: a majority is lost for good, and one directory begins a new cluster with what it has."""

import argparse
import secrets
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final

from messages.consensus import Restored
from messages.entry import Entry
from messages.ids import Term
from messages.members import Configuration, at_version, version_of
from server.net.errors import ClusterError
from server.peers.identity import Identity, IdentityFile
from storage import SqliteStorage, StorageError
from storage.schema import VERSION_OF_CLUSTERS, data_files
from typed_raft.cli.start import check_stopped
from util.exit_codes import exit_code_of

_WARNING: Final = """\
{directory} holds the log of node {node} up to entry {last}. What the others have acknowledged since would be lost for
good, and so would be the cluster {cluster}: only do this when a majority of its nodes will never come back, and of
those that are left, choose the one with the highest entry. Then say so: typed-raft recover {directory} --yes
"""


def main(arguments: list[str]) -> int:
    """0 when the directory is a cluster of its own, 1 when that was not asked for, 2 when it cannot be."""
    parser = argparse.ArgumentParser(
        prog="typed-raft recover",
        description="When a majority is lost for good: begin a new cluster of one with what this directory has.",
    )
    parser.add_argument("directory", metavar="DIR", type=Path, help="that of a node, which must not be running")
    parser.add_argument("--yes", action="store_true", help="do it; without this, it only says what would be lost")
    parsed = parser.parse_args(arguments)
    return exit_code_of(lambda: _recover(parsed.directory, is_sure=parsed.yes), ClusterError, StorageError)


def _recover(directory: Path, *, is_sure: bool) -> int:
    if not directory.is_dir():
        raise ClusterError(f"{directory} is no directory of a node.")
    papers = IdentityFile(directory)
    who = papers.identity()
    if who is None or not data_files(directory / who.node):
        raise ClusterError(f"{directory} holds nothing that a cluster could begin with.")
    check_stopped(directory / who.node, who.node)
    with closing(
        SqliteStorage.open(directory, me=who.node, cluster=who.members, version=VERSION_OF_CLUSTERS)
    ) as storage:
        last = storage.last_index()
        if not is_sure:
            told = _WARNING.format(directory=directory, node=who.node, last=last, cluster=who.cluster[:8])
            sys.stdout.write(told)
            return 1
        alone = _single_node_identity(who, storage)
        papers.save(alone)  # first: whoever crashes in between belongs to no cluster that others know
        _append_configuration(storage, alone)
    sys.stdout.write(
        f"Node {who.node} is the cluster {alone.cluster[:8]} now, with the log up to entry {last}. Start it as before: "
        f"typed-raft start {directory}\nThe directories of the others are of no use any more: remove them, and let new "
        "ones join.\n"
    )
    return 0


def _single_node_identity(who: Identity, storage: SqliteStorage) -> Identity:
    """The same node, in a cluster of another name that has nobody else; no name is given again there, either."""
    known = [who.last_configuration]
    for part in storage.restored():
        if isinstance(part, Restored):
            known += [entry.configuration for entry in part.entries if isinstance(entry.configuration, Configuration)]
    (me,) = (member for member in known[0].members if member.node == who.node)
    me = replace(me, standing="voter", replaces=None, address=str(who.members[who.node]))
    configuration = at_version(
        Configuration(members=(me,), next=max(each.next for each in known)), max(map(version_of, known))
    )
    return replace(
        who,
        cluster=secrets.token_hex(16),
        members={who.node: who.members[who.node]},
        disks={who.node: who.disks[who.node]},
        configuration=configuration,
    )


def _append_configuration(storage: SqliteStorage, alone: Identity) -> None:
    """Behind all that is there: so all of it is committed when this node leads, which needs nobody else."""
    assert alone.configuration is not None
    term = Term(max(part.term for part in storage.restored() if isinstance(part, Restored)) + 1)
    storage.save_hard_state(term, alone.node)
    storage.append((Entry(term=term, configuration=alone.configuration),))
    storage.sync()
