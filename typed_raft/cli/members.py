"""`typed-raft members`, `remove`, `promote` and `transfer`: who belongs to a cluster, and who is to."""

import argparse
import json
import secrets
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from itertools import cycle
from typing import Any, Final

from messages.ids import HEXADECIMAL, NOBODY
from messages.versions import FIRST
from server.admin import PENDING
from server.net.address import Address
from server.net.errors import ClusterError
from typed_raft.cli.client import Access, NodeClient
from typed_raft.cli.status import access_from, add_access, aligned
from util.exit_codes import exit_code_of

CHANGE_TIMEOUT_S: Final = 30.0
"""So long a change may wait; it goes on all the same, if the leader has begun with it."""

RETRY_S: Final = 0.02
UNREACHABLE_MS: Final = 1000
"""Who was not heard for so long is called silent."""

_TITLES: Final = ("node", "address", "standing", "behind", "silent for", "release", "knows")
_ROLES: Final = {"voter": "votes", "newcomer": "catches up", "learner": "learns"}
_DONE: Final = {
    "remove": "Node {} belongs to the cluster no more.",
    "promote": "Node {} votes, or will as soon as it has kept up for a moment.",
    "transfer": "Node {} leads.",
    "upgrade": "All that is new in this release may be used, and no node can go back to an older one.",
}


def members(arguments: list[str]) -> int:
    """0 when somebody leads, 1 when nobody does, 2 when the node cannot be asked."""
    parser = _parser("members", "Who votes, who learns, how far behind each is, and for how long it has been silent.")
    parser.add_argument("--json", action="store_true", help="one line, for programs")
    parsed = parser.parse_args(arguments)
    return exit_code_of(lambda: _members(parsed, access_from(parsed)), ClusterError)


def remove(arguments: list[str]) -> int:
    """0 when it is done, 1 when it is refused or takes too long, 2 when the node cannot be asked."""
    return _change("remove", "Take a node out of its cluster, for good; its process ends by itself.", arguments)


def promote(arguments: list[str]) -> int:
    """Likewise."""
    return _change("promote", "Let a node vote that was started with --learner.", arguments)


def transfer(arguments: list[str]) -> int:
    """Likewise."""
    return _change("transfer", "Let another node lead.", arguments)


def upgrade(arguments: list[str]) -> int:
    """Likewise."""
    description = (
        "Use all that a new release brings, once every node runs it. Without this, that begins when somebody asks for "
        "something new; from then on, no node can go back to an older release."
    )
    parsed = _parser("upgrade", description).parse_args(arguments)
    return exit_code_of(
        lambda: _run_change("upgrade", "", Address.parse(parsed.address), access_from(parsed)), ClusterError
    )


def _parser(name: str, description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=f"typed-raft {name}", description=description)
    parser.add_argument("address", metavar="HOST:PORT", help="any node")
    add_access(parser)
    return parser


def _change(verb: str, description: str, arguments: list[str]) -> int:
    parser = _parser(verb, description)
    parser.add_argument("node", metavar="NODE", help="such as 0003; `typed-raft members` names them")
    parsed = parser.parse_args(arguments)
    return exit_code_of(
        lambda: _run_change(verb, _name(parsed.node), Address.parse(parsed.address), access_from(parsed)), ClusterError
    )


def _name(text: str) -> str:
    name = text.upper()
    if len(name) != len(NOBODY) or not HEXADECIMAL.issuperset(name):
        raise ClusterError(f"{text!a} is no name of a node; `typed-raft members` shows them, such as 0003.")
    return name


def raft_command(address: Address, access: Access, *words: str) -> Mapping[str, Any]:
    """What a node answers to RAFT; raises ClusterError."""
    with closing(NodeClient(address, access)) as client:
        reply = client.ask("RAFT", *words)
    if str(reply).startswith("NOPERM"):
        raise ClusterError(f"{address} refuses: {access.user} may not use RAFT {words[0].upper()}.")
    if not isinstance(reply, str):
        raise ClusterError(f"{address} is no node whose members can be asked for: {reply}.")
    found: Mapping[str, Any] = json.loads(reply)
    return found


def members_of(address: Address, access: Access) -> Mapping[str, Any]:
    """What the leader knows of all members, or, where nobody leads, what this node knows; raises ClusterError."""
    found = raft_command(address, access, "MEMBERS")
    if found["leader_address"] and found["leader_address"] != str(address):
        try:
            return raft_command(Address.parse(found["leader_address"]), access, "MEMBERS")
        except ClusterError:
            return found
    return found


# --- changes -------------------------------------------------------------------------------------------------------


def request_change(
    verb: str, node: str, address: Address, access: Access, say: Callable[[str], object] = lambda _: None
) -> str | None:
    """Ask until it is done, the leader where somebody says who that is; `say` is told what is waited for.

    Why it was not done, where it was not; raises ClusterError when the node cannot be asked.
    """
    request_id, until, told = secrets.token_hex(4), time.monotonic() + CHANGE_TIMEOUT_S, ""
    place, places = address, None
    known = _member_addresses(
        address, access
    )  # before the change: the node that is asked may be the one that is removed
    while time.monotonic() < until:
        try:
            found = raft_command(place, access, verb, *filter(None, (node, request_id)))
        except ClusterError:
            if places is None:
                raise
            place = next(places)  # the other one may have been the leader, or the node that is removed
            time.sleep(RETRY_S)
            continue
        if found["ruling"] == "done":
            return None
        places = places or cycle(known)
        if found["ruling"] == "refused":
            return f"Refused: {found['reason']}."
        if found["leader"]:
            place = Address.parse(found["leader"])
        elif found["reason"] not in {"", told, PENDING}:
            told = found["reason"]
            say(f"Waiting: {told}.\n")
        time.sleep(RETRY_S)
    why = f": {told}" if told else ""
    return f"Nothing was decided within {CHANGE_TIMEOUT_S:.0f} s{why}. `typed-raft members` shows how it is."


def _member_addresses(address: Address, access: Access) -> list[Address]:
    """Where the members are, `address` first."""
    with suppress(ClusterError):
        known = [Address.parse(each["address"]) for each in raft_command(address, access, "MEMBERS")["members"]]
        return [address, *(each for each in known if each != address)]
    return [address]


def _run_change(verb: str, node: str, address: Address, access: Access) -> int:
    try:
        refusal = request_change(verb, node, address, access, sys.stdout.write)
    except KeyboardInterrupt:
        sys.stderr.write("Not waited for any longer: it may still be done. `typed-raft members` shows how it is.\n")
        raise
    if refusal is not None:
        sys.stderr.write(f"{refusal}\n")
        return 1
    sys.stdout.write(f"{_DONE[verb].format(node)}\n")
    return 0


# --- the table -----------------------------------------------------------------------------------------------------


def _members(parsed: argparse.Namespace, access: Access) -> int:
    found = members_of(Address.parse(parsed.address), access)
    sys.stdout.write(f"{json.dumps(found)}\n" if parsed.json else _table(found))
    return 0 if found["leader"] else 1


def _table(found: Mapping[str, Any]) -> str:
    rows = [_TITLES, *(_row(found["leader"], each) for each in found["members"])]
    reply = f"{found['leader']} leads" if found["leader"] else "nobody leads, as far as this node knows"
    if missing := found.get("missing"):
        reply += f"{', but' if found['leader'] else ':'} {missing}"
    version = found.get("data_version", FIRST)  # older nodes do not say it, nor what they know
    return "\n".join(
        (f"cluster {found['cluster'][:8]}: {reply}", *aligned(rows), f"The data are of version {version}.", "")
    )


def _row(leader: str, each: Mapping[str, Any]) -> tuple[str, ...]:
    standing = "leads" if each["node"] == leader else _ROLES[each["standing"]]
    if each["replaces"]:
        standing += f", replaces {each['replaces']}"
    behind = "" if each["behind"] is None else str(each["behind"])
    silent_ms = each["silent_ms"]
    knows = each.get("release", ""), str(each.get("knows") or "")
    if silent_ms is None or silent_ms < UNREACHABLE_MS:
        return each["node"], each["address"], standing, behind, "", *knows
    behind = f"up to {behind}" if behind not in {"", "0"} else behind  # it may have more than it could say
    return each["node"], each["address"], standing, behind, f"{silent_ms / 1000:.0f} s", *knows
