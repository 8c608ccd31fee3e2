"""A restored or recovered cluster refuses the log indexes of every other history."""

import shutil

import pytest
import redis

from audit.__main__ import main as audit
from protocol.health.lag import lag_of, lag_text
from server.backup.ancestry import SKIPPED_INDEXES_MIN
from server.backup.image import LogPosition
from server.backup.restore import adopt_restored, begin_restore, finish_restore, write_restored
from storage.directory.view import open_view
from tests.harness.nodes import Endpoint, Nodes, free_ports, run_command, until


def write(node, count: int) -> int:
    """Make some writes, and return the index of the last."""
    node.wait_until_serving()
    with node.endpoint.connect() as client:
        for _ in range(count):
            client.incr("n")
        return client.execute_command("CHANGES", "$")[0]


def check_refused(node, *indexes: int) -> None:
    own = write(node, 30)
    with node.endpoint.connect() as client:
        for index in indexes:
            with pytest.raises(redis.ResponseError, match=r"are not kept|beyond the end"):
                client.execute_command("CHANGES", index)
        assert len(client.execute_command("CHANGES", own - 1)[1]) == 1
        assert client.execute_command("CHANGES", "INITIAL")[1][0][1:] == ["n", "string", -1, "31"]


@pytest.mark.processes
def test_indexes_of_other_histories_are_refused_after_two_restores_and_a_recovery(tmp_path, capsys) -> None:
    with Nodes(tmp_path, [Endpoint(port=free_ports(1)[0], options=("--trail", "full"))]) as nodes:
        (node,) = nodes.all
        write(node, 1)
        run_command("backup", node.name, tmp_path / "backup")
        node.stop()
        shutil.copytree(node.directory, tmp_path / "survivor")
        node.start()
        indexes = [write(node, 10)]
        for _ in range(2):
            node.kill()
            shutil.rmtree(node.directory)
            run_command("restore", tmp_path / "backup", node.directory)
            node.start()
            check_refused(node, *indexes)
            indexes.append(write(node, 0) - 5)

        node.stop()
        assert audit(["verify", str(node.directory / "trail")]) == 0, capsys.readouterr().out
        shutil.rmtree(node.directory)
        (tmp_path / "survivor").rename(node.directory)
        run_command("recover", node.directory, "--yes")
        node.start()
        check_refused(node, *indexes)
        node.stop()
        assert audit(["verify", str(node.directory / "trail")]) == 0, capsys.readouterr().out

        node.start()
        joined = nodes.add("--join", node.name, endpoint=Endpoint(port=free_ports(1)[0]))
        joined.start()
        until(lambda: len(nodes.members(node)) == 2, "the new node has not joined")
        assert write(joined, 1) > 10**10


def test_lag_of_a_node_without_data_does_not_count_the_skipped_indexes() -> None:
    last = SKIPPED_INDEXES_MIN + 9
    assert [lag_text(lag_of(reached, last)) for reached in (0, last - 2, last + 1)] == ["unknown", "2", "0"]


def test_indexes_are_skipped_once_although_the_first_start_is_interrupted(tmp_path, monkeypatch) -> None:
    def fail(*_) -> None:
        raise KeyboardInterrupt

    begin_restore(tmp_path)
    write_restored(tmp_path, LogPosition(index=5, term=1), [(b"t/0000000000000001", b"1")], 21)
    finish_restore(tmp_path)
    with monkeypatch.context() as patched, pytest.raises(KeyboardInterrupt):  # noqa: PT012 - the patch must end with it
        patched.setattr(type(tmp_path), "rename", fail)
        adopt_restored(tmp_path, "0001", (), 100)
    adopt_restored(tmp_path, "0001", (), 100)
    with open_view(tmp_path / "0001") as view:
        assert (view.state.snapshot_index, view.state.last_index, view.state.first_index) == (105, 105, 106)
