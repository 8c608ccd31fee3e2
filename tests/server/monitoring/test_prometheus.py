"""The dashboard and the alerts, against a real Prometheus."""

import json
import re
import subprocess
import time
from contextlib import closing

import pytest

from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import READY_TIMEOUT_S, ROOT
from tests.harness.prometheus import JOB, Prometheus, is_installed
from tests.server.monitoring.conftest import metrics_of

pytestmark = pytest.mark.processes


def expressions() -> dict[str, str]:
    dashboard = json.loads((ROOT / "deploy" / "grafana.json").read_text(encoding="utf-8"))
    return {
        f"{panel['title']} {target['refId']}": target["expr"].replace("$job", JOB)
        for panel in dashboard["panels"]
        for target in panel.get("targets", ())
    }


@pytest.mark.skipif(not is_installed(), reason="needs prometheus")
def test_every_dashboard_panel_and_alert_finds_its_metrics(nodes, tmp_path) -> None:
    targets = [metrics_of(node) for node in nodes.all]
    alarms = (ROOT / "deploy" / "alerts.yml").read_text(encoding="utf-8")
    missing = {**expressions(), **{name: name for name in re.findall(r"typed_raft_\w+", alarms)}}
    archiver = ArchiverProcess(tmp_path / "archive", nodes.all[0].name)  # without one, its age is no metric
    with closing(archiver), Prometheus(tmp_path / "prometheus", targets, every="100ms") as prometheus:
        archiver.start()
        with nodes.all[0].endpoint.connect() as client:
            client.flushall()  # other tests share the nodes
        until = time.monotonic() + READY_TIMEOUT_S
        while missing:
            assert time.monotonic() < until, missing
            with nodes.all[0].endpoint.connect() as client:
                client.set("a", 1)
            missing = {panel: asked for panel, asked in missing.items() if not prometheus.query(asked)}
        leaders = f'sum(typed_raft_server_is_leader{{job="{JOB}"}})'
        while prometheus.query(leaders) != {"": 1.0} or list(prometheus.query("typed_raft_keys").values()) != [1.0] * 3:
            assert time.monotonic() < until, "no scrape showed one leader, and the key on all nodes"


@pytest.mark.skipif(not is_installed(), reason="needs promtool")
def test_alerts_are_valid_prometheus_rules_and_documented() -> None:
    checked = subprocess.run(
        ["promtool", "check", "rules", ROOT / "deploy" / "alerts.yml"], capture_output=True, check=False
    )
    assert checked.returncode == 0, checked.stderr
    page = (ROOT / "docs" / "runbook.md").read_text(encoding="utf-8")
    named = re.findall(r"- alert: (\w+)", (ROOT / "deploy" / "alerts.yml").read_text(encoding="utf-8"))
    listed = re.findall(r"^\| (`[A-Z].*?) \|", page.partition("## Alerts")[2].partition("\n## ")[0], re.MULTILINE)
    assert sorted(named) == sorted(re.findall(r"\w+", " ".join(listed)))


@pytest.mark.skipif(not is_installed(), reason="needs promtool")
def test_the_leader_alert_fires_when_all_nodes_are_down() -> None:
    command = ["promtool", "test", "rules", str(ROOT / "deploy" / "alerts_test.yml")]
    tested = subprocess.run(command, capture_output=True, text=True, check=False)
    assert tested.returncode == 0, tested.stdout + tested.stderr
