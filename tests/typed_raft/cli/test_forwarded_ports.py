"""Administrative commands work if only the given addresses can be reached, and not those that the nodes advertise."""

from dataclasses import replace

import pytest

from tests.harness.nodes import Nodes
from typed_raft.admin import membership, node_client
from typed_raft.command import main


@pytest.mark.processes
def test_commands_use_every_given_address_and_name_those_that_fail(tmp_path, monkeypatch, capfd) -> None:
    open_stream = node_client.open_stream

    def forward(address, *more):
        if address.host != "forwarded":
            raise ConnectionRefusedError("refused")
        return open_stream(replace(address, host="127.0.0.1"), *more)

    with Nodes(tmp_path, options=("--election-timeout", "2s")) as nodes:
        nodes.elections.end()
        first, second, leader = (*nodes.followers(), nodes.leader())
        given = [f"forwarded:{each.endpoint.port}" for each in (first, second, leader)]
        monkeypatch.setattr(node_client, "open_stream", forward)
        with monkeypatch.context() as patch:
            patch.setattr(membership, "CHANGE_TIMEOUT_S", 2)
            assert main(["transfer", f"{given[0]},closed:1", second.name]) == 1
        errors = capfd.readouterr().err
        assert f"Cannot connect to {leader.name}" in errors
        assert "Cannot connect to closed:1" in errors
        assert main(["status", ",".join((*given, "closed:1")), "--wait", "--timeout", "60"]) == 0
        assert "Cannot connect to closed:1" in capfd.readouterr().out
        for verb, *rest in (("scrub",), ("members",), ("transfer", second.name), ("remove", leader.name)):
            assert main([verb, ",".join(given), *rest]) == 0
