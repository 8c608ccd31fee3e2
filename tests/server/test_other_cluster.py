"""A node that was first started alone reports the cluster that its options name."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.harness.divergence import check_wait_fails, problems_at
from tests.harness.nodes import Endpoint, Nodes, free_ports, run_command, until

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("option", ["--join", "--cluster"])
def test_wait_fails_only_while_another_cluster_replies_at_a_given_address(tmp_path: Path, option: str) -> None:
    with Nodes(tmp_path / "a", size=1) as ours, Nodes(tmp_path / "b", size=1) as theirs:
        (node,), (other,) = ours.all, theirs.all
        node.options = (option, other.name if option == "--join" else f"{node.name},{other.name}")
        node.restart()
        check_wait_fails(node, f"ignores --join.* {other.name} belongs to cluster .* To join that one")
        assert "other_cluster" not in problems_at(other)
        other.stop()
        run_command("status", node.name, "--wait", "--timeout", "30s")
        other.restart()
        until(lambda: "other_cluster" in problems_at(node))


def test_recovered_node_is_not_advised_to_join_an_old_member_that_returns(tmp_path: Path) -> None:
    with Nodes(tmp_path, size=2) as nodes:
        node, old = nodes.all
        old.stop()
        node.stop()
        run_command("recover", node.directory, "--yes")
        old.start()
        node.restart()
        until(lambda: "other_cluster" in problems_at(node))
        check_wait_fails(node, rf"{old.name} belongs to cluster \w+ \(the origin .*\)\. Keep this node's directory")


def test_wait_fails_while_an_ignored_invitation_names_a_cluster_with_another_ca(tmp_path: Path) -> None:
    def secure(name: str) -> Nodes:
        return Nodes(tmp_path / name, endpoints=[Endpoint(port=free_ports(1)[0], options=("--secure",))])

    with secure("a") as ours, secure("b") as theirs:
        (node,), (other,), file = ours.all, theirs.all, tmp_path / "invitation"
        file.write_text(run_command("invite", other.name, "--tls", theirs.credentials))
        node.endpoint = replace(node.endpoint, options=("--invitation-file", str(file)))
        node.restart()
        wait = ("status", node.name, "--tls", ours.credentials, "--wait", "--timeout")
        until(lambda: node.info("metrics")["server_problem"]["other_cluster"])
        with pytest.raises(RuntimeError, match=f"{other.name} belongs to a cluster with another CA"):
            run_command(*wait, "1s")
        file.unlink()
        node.restart()
        run_command(*wait, "30s")
