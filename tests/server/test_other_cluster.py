"""A node that was first started alone reports the cluster that its options name."""

from pathlib import Path

import pytest

from tests.harness.divergence import check_wait_fails, problems_at
from tests.harness.nodes import Nodes, run_command, until

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("option", ["--join", "--cluster"])
def test_wait_fails_only_while_another_cluster_replies_at_a_given_address(tmp_path: Path, option: str) -> None:
    with Nodes(tmp_path / "a", size=1) as ours, Nodes(tmp_path / "b", size=1) as theirs:
        (node,), (other,) = ours.all, theirs.all
        node.options = (option, other.name if option == "--join" else f"{node.name},{other.name}")
        node.restart()
        check_wait_fails(node, f"ignores --join or --cluster.* {other.name} belongs to cluster")
        assert "other_cluster" not in problems_at(other)
        other.stop()
        run_command("status", node.name, "--wait", "--timeout", "30s")
        other.restart()
        until(lambda: "other_cluster" in problems_at(node))
