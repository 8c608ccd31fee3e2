"""Clusters of real nodes whose data differs, and the manual's steps for them."""

import json
from typing import Any, Final

import pytest

from tests.harness.damage import plant, stored_records
from tests.harness.load import retrying
from tests.harness.nodes import Node, Nodes, run_command, until

RIGHT: Final = "EUR 100"
WRONG: Final = "EUR 900"

WITH_SHORT_LOG: Final = """
import dataclasses, importlib, runpy, typed_raft
is_installed = importlib.util.find_spec("typed_raft._internal") is not None
process = importlib.import_module(("typed_raft._internal." if is_installed else "") + "server.process")
process.SETTINGS = dataclasses.replace(process.SETTINGS, snapshot_entries=10, snapshot_margin=0)
runpy.run_module("typed_raft", run_name="__main__")
"""
"""A program for `python -c` whose nodes compact their logs so soon that a node that was down needs a snapshot."""


def write_past_the_log(node: Node) -> None:
    """Set `balance`, and then write until it is only in the snapshot of this node, which has a short log."""
    before = stored_records(node)
    with node.endpoint.connect() as client:
        retrying(lambda: client.set("balance", RIGHT))
        for number in range(before, before + 100):
            retrying(lambda number=number: client.set(f"key{number}", "v"))  # type: ignore[misc]  # a default argument
    until(lambda: stored_records(node) > before + 50)


def restart_with_wrong_value(node: Node) -> None:
    """Stop the node, change `balance` in its snapshot, and start it without waiting for it."""
    node.stop()
    plant(node, RIGHT.encode(), WRONG.encode())
    node.start()


def begin_dispute(nodes: Nodes) -> None:
    """Make the first node wrong and the leader. A third one is left stopped, and will need a snapshot."""
    odd, right, *late = nodes.all
    nodes.transfer(odd)
    for each in late:
        each.stop()
    write_past_the_log(odd)
    until(lambda: stored_records(right) > 50)
    restart_with_wrong_value(odd)
    odd.wait_until_serving()
    nodes.transfer(odd)
    until(lambda: all(any(each.directory.glob("*/DISPUTED-*")) for each in (odd, right)), "no difference is stored")


def problems_at(node: Node) -> dict[str, list[str]]:
    """Return the problems that a node reports, as the IDs of the affected nodes by kind."""
    found: dict[str, list[str]] = {}
    health: dict[str, Any] = json.loads(run_command("status", node.name, "--json"))["health"]
    for each in health["problems"]:
        found.setdefault(each["kind"], []).append(each["node"])
    return found


def check_wait_fails(node: Node, reason: str) -> None:
    """Check that `status --wait` times out with a message that matches `reason`."""
    with pytest.raises(RuntimeError, match=f"Timed out.*{reason}"):
        run_command("status", node.name, "--wait", "--timeout", "3s")


def balance_at(node: Node) -> object:
    """Return the value of `balance` in the own data of a node that runs with `--stale-reads`."""
    with node.endpoint.connect() as client:
        retrying(lambda: client.get("balance"))
        client.readonly()
        assert "r" in client.client_info()["flags"]
        return retrying(lambda: client.get("balance"))
