"""`typed-raft scrub` against nodes whose scrubs take a few polls."""

import msgspec
import pytest

from protocol.health.report import Integrity, NodeReport, State
from protocol.net.errors import ClusterError
from server.monitoring.cluster_health import ClusterView, Observed, assess
from typed_raft.cli import progress, scrub

NODES = {"db1:1": "0001", "db2:1": "0002", "db3:1": "0003"}


@pytest.mark.parametrize("unreachable", ["", "db1:1"])
def test_only_one_node_at_a_time_reads_its_files(monkeypatch, capsys, unreachable):
    polls_left, started = dict.fromkeys(NODES.values(), 0), []

    def observed(address, node):
        integrity = Integrity(is_scrubbing=polls_left[node] > 0, digest="same", digest_index=9, scrub_percent=40)
        report = NodeReport(node=node, state=State.HEALTHY, integrity=integrity)
        return Observed(node=node, address=address, report=report)

    def raft_command(address, _access, verb):
        if str(address) == unreachable:
            raise ClusterError("timed out")
        node = NODES[str(address)]
        if verb == "SCRUB":
            assert not any(polls_left.values())
            started.append(node)
        polls_left[node] = 3 if verb == "SCRUB" else max(polls_left[node] - 1, 0)
        members = [observed(*each) for each in NODES.items()]
        view = ClusterView(cluster="c", node=node, term=1, leader="0002", members=members)
        return {"health": msgspec.to_builtins(assess(view))}

    monkeypatch.setattr(scrub, "raft_command", raft_command)
    monkeypatch.setattr(scrub, "REPORT_INTERVAL_S", 0)
    monkeypatch.setattr(progress, "LINE_INTERVAL_S", 0)
    assert scrub.main(["db2:1"]) == bool(unreachable)
    assert started == (["0002", "0003"] if unreachable else ["0002", "0001", "0003"])
    out, err = capsys.readouterr()
    assert f"Verifying the files of node 0003 ({len(started)} of {len(started)}): 40%\n" in err
    assert out.count("intact") == len(started)
