"""Pure functions that apply a single-server membership change to a configuration (thesis §4.1)."""

from dataclasses import replace
from typing import Final, assert_never

from messages.ids import NOBODY, NodeId
from messages.members import (
    ChangeMembers,
    Configuration,
    Join,
    Member,
    Move,
    Promote,
    Remove,
    outdated,
    version_of,
)

MEMBERS_MAX: Final = 50
"""Maximum number of members. The leader sends every write to each of them."""


class RefusedError(Exception):
    """A membership change is invalid, and a retry will not help. The message is a lower-case clause with the reason."""


def changed(configuration: Configuration, change: ChangeMembers) -> Configuration:
    """Return the configuration after `change`, or the same object if nothing changes. Raises RefusedError."""
    match change:
        case Join():
            return _joined(configuration, change)
        case Promote():
            return _promoted(configuration, change.node)
        case Remove():
            return removed(configuration, change.node)
        case Move():
            return _moved(configuration, change)
        case _:
            assert_never(change)


def member(configuration: Configuration, node: NodeId) -> Member | None:
    """Return the member with the id `node`, or None."""
    return next((each for each in configuration.members if each.node == node), None)


def _joined(configuration: Configuration, change: Join) -> Configuration:
    if any(each.disk == change.disk for each in configuration.members):
        return configuration
    if wrong := outdated(change.address, change.knows, version_of(configuration)):
        raise RefusedError(wrong)
    if change.replaces is not None and member(configuration, change.replaces) is None:
        raise RefusedError(f"there is no node {change.replaces} that could be replaced")
    kept = tuple(each for each in configuration.members if not _is_superseded(each, change))
    holder = next((each.node for each in kept if each.address == change.address and each.node != change.replaces), None)
    if holder is not None:
        raise RefusedError(
            f"{change.address} is the address of node {holder}; to take its place, start with --replace {holder}"
        )
    name = f"{configuration.next:04X}"
    if len(configuration.members) >= MEMBERS_MAX or name >= NOBODY:
        raise RefusedError(f"there are {len(configuration.members)} members, and {MEMBERS_MAX} are allowed")
    new = Member(
        node=NodeId(name),
        disk=change.disk,
        address=change.address,
        standing="newcomer" if change.votes else "learner",
        replaces=change.replaces,
    )
    return replace(configuration, members=(*kept, new), next=configuration.next + 1)


def _is_superseded(known: Member, change: Join) -> bool:
    """Return True if `known` is an unfinished attempt at the same replacement. It has no vote, so no majority moves."""
    is_same = change.replaces is not None and (known.address, known.replaces) == (change.address, change.replaces)
    return is_same and known.standing != "voter"


def _promoted(configuration: Configuration, node: NodeId) -> Configuration:
    known = _known(configuration, node)
    if known is None:
        raise RefusedError(f"node {node} was removed")
    if known.standing != "learner":
        return configuration
    return _with(configuration, replace(known, standing="newcomer"))


def voting(configuration: Configuration, node: NodeId) -> Configuration:
    """Return the configuration in which `node`, a new member that has caught up, is a voter."""
    known = member(configuration, node)
    assert known is not None, "the node to be promoted is not a member"
    return _with(configuration, replace(known, standing="voter"))


def removed(configuration: Configuration, node: NodeId) -> Configuration:
    """Return the configuration without `node`, in which no other member is still marked as replacing `node`.

    Raises RefusedError if `node` is the only voter or was never a member.
    """
    known = _known(configuration, node)
    if known is None:
        return configuration
    left = tuple(
        replace(each, replaces=None) if each.replaces == node else each
        for each in configuration.members
        if each.node != node
    )
    if all(each.standing != "voter" for each in left):
        raise RefusedError(f"node {node} is the only one that votes")
    return replace(configuration, members=left)


def _moved(configuration: Configuration, change: Move) -> Configuration:
    known = _known(configuration, change.node)
    if known is None:
        raise RefusedError(f"node {change.node} was removed")
    return (
        configuration
        if known.address == change.address
        else _with(configuration, replace(known, address=change.address))
    )


def _known(configuration: Configuration, node: NodeId) -> Member | None:
    """Return the member `node`, or None if it was removed. Raises RefusedError if the id was never assigned."""
    known = member(configuration, node)
    if known is None and not (len(node) == len(NOBODY) and node < f"{configuration.next:04X}"):
        raise RefusedError(f"there is no node {node}")
    return known


def _with(configuration: Configuration, new: Member) -> Configuration:
    members = tuple(new if each.node == new.node else each for each in configuration.members)
    return replace(configuration, members=members)
