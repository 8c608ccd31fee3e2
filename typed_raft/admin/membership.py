"""The `RAFT` commands: list the members, and change the membership or the leader."""

import json
import secrets
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from dataclasses import replace
from typing import Any, Final

from server.net.address import HostPort
from server.net.errors import ClusterError
from server.net.hello import PENDING
from typed_raft.admin.failover import Failover
from typed_raft.admin.node_client import Access, NodeClient

CHANGE_TIMEOUT_S: Final = 30.0
"""Maximum wait in seconds for a change. One that the leader has started still continues after the timeout."""

RETRY_S: Final = 0.02


class PermissionDeniedError(ClusterError):
    """The user may not run a `RAFT` subcommand."""


def raft_command(address: HostPort, access: Access, *words: str) -> Mapping[str, Any]:
    """Send a `RAFT` subcommand to a node, and return its parsed JSON reply. Raises ClusterError."""
    with closing(NodeClient(address, access)) as client:
        reply = client.ask("RAFT", *words)
    if str(reply).startswith("NOPERM"):
        raise PermissionDeniedError(
            f"Permission denied by {address}: user {access.user} may not run RAFT {words[0].upper()}."
        )
    if not isinstance(reply, str):
        raise ClusterError(f"{address} rejected the RAFT command: {reply}.")
    found: Mapping[str, Any] = json.loads(reply)
    return found


def members_of(address: HostPort, access: Access) -> Mapping[str, Any]:
    """Return the member list from the leader, or from the given node if no leader is reachable. Raises ClusterError."""
    found = raft_command(address, access, "MEMBERS")
    if found["leader_address"] and found["leader_address"] != str(address):
        try:
            of_leader = raft_command(HostPort.parse(found["leader_address"]), access, "MEMBERS")
        except ClusterError:
            return found
        return {**found, **of_leader}  # a leader of an older release gives no `health`
    return found


def request_change(
    verb: str, node: str, address: HostPort, access: Access, say: Callable[[str], object] = lambda _: None
) -> str | None:
    """Poll a membership change until it is decided, following redirects to the leader. `say` receives progress lines.

    Return None on success, or else the message of the refusal or timeout. Raises ClusterError if the node cannot be
    queried.
    """
    request_id, until, told = secrets.token_hex(4), time.monotonic() + CHANGE_TIMEOUT_S, ""
    access = replace(access, password=access.current_password(), password_file=None)  # a removed node resets its file
    nodes, has_begun = Failover((address,)), False
    with suppress(ClusterError):  # before the change, which may remove the queried node
        nodes.learn(HostPort.parse(each["address"]) for each in raft_command(address, access, "MEMBERS")["members"])
    for place in nodes.attempts(RETRY_S):
        if time.monotonic() >= until:
            break
        try:
            found = raft_command(place, access, verb, *filter(None, (node, request_id)))
        except ClusterError:
            if has_begun:
                continue  # the failed node may be the old leader or the removed node
            raise
        has_begun = True
        if found["ruling"] == "done":
            return None
        if found["ruling"] == "refused":
            return f"Refused: {found['reason']}."
        nodes.prefer(HostPort.parse(found["leader"]) if found["leader"] else place)
        if not found["leader"] and found["reason"] not in {"", told, PENDING}:
            told = found["reason"]
            say(f"Waiting: {told}.\n")
    why = f": {told}" if told else ""
    return f"Timed out after {CHANGE_TIMEOUT_S:.0f} s{why}. Check the state with 'typed-raft members'."
