"""The Helm chart: its values, the manifest that is generated from it, and its pods."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.deploy.pods import pod_of
from tests.harness.namespaces import namespaces_available, run_in_namespaces
from tests.harness.nodes import ROOT
from tests.harness.pods import variables_of
from typed_raft.cli import start_options
from typed_raft.cli.configuration import options_of, parse_settings, unknown_variables
from util.version import VERSION

HELM = shutil.which(os.environ.get("HELM", "helm"))
DEPLOY = ROOT / "deploy"

pytestmark = pytest.mark.processes


def render(*values: str, release: str = "typed-raft", file: str = "") -> list[dict]:
    if HELM is None:
        pytest.skip("needs helm")
    command = (HELM, "template", release, DEPLOY / "helm", "--values=-", *(f"--set={each}" for each in values))
    return list(
        yaml.safe_load_all(subprocess.run(command, input=file, capture_output=True, text=True, check=True).stdout)
    )


def saved(documents: list[dict], path: Path) -> str:
    path.write_text(yaml.safe_dump_all(documents))
    return str(path)


def require(*programs: str) -> None:
    if not (all(map(shutil.which, programs)) and namespaces_available()):
        pytest.skip(f"needs {', '.join(programs)}, and permission to create network namespaces")


def test_chart_has_the_version_of_the_release() -> None:
    chart = yaml.safe_load((DEPLOY / "helm" / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == VERSION


def test_manifest_is_the_chart_with_its_default_values() -> None:
    manifest = list(yaml.safe_load_all((DEPLOY / "kubernetes.yaml").read_text()))
    assert sorted(manifest, key=str) == sorted(render(), key=str), "run tools/render-manifest > deploy/kubernetes.yaml"


def test_values_reach_the_node_as_its_options(monkeypatch) -> None:
    documents = render("replicas=5", "options.archive-log=2000000", "options.log-format=json", release="orders")
    for name, value in variables_of(pod_of(documents, "orders")["containers"][0], "orders-4", "shop").items():
        monkeypatch.setenv(name, value)
    parsed, _ = parse_settings(start_options.parser(), [])
    assert parsed.cluster.split(",") == [f"orders-{number}.orders-peers.shop.svc:7001" for number in range(5)]
    assert parsed.address == "orders-4.orders-peers.shop.svc:7001"
    assert (parsed.archive_log, parsed.log_format) == (2_000_000_000_000, "json")
    assert list(unknown_variables(start_options.parser())) == []


@pytest.mark.parametrize("value", ["replicaCount=5", "replicas=0", "archiver.location=/elsewhere"])
def test_unknown_or_invalid_value_is_refused(value) -> None:
    with pytest.raises(subprocess.CalledProcessError) as refused:
        render(value)
    assert "schema" in refused.value.stderr


def test_values_that_yaml_converts_keep_their_meaning(monkeypatch) -> None:
    text = "options: {fast-failover: off, trail: off, archive-log: 2000000, memory: 1e3, leader-priority: 0}"
    for name, value in variables_of(
        pod_of(render(file=text, release="no"), "no")["containers"][0], "no-0", "a"
    ).items():
        monkeypatch.setenv(name, value)
    parsed, _ = parse_settings(start_options.parser(), [])
    assert (parsed.fast_failover, parsed.trail, parsed.leader_priority) == ("off", "off", 0)
    assert (parsed.archive_log, parsed.memory) == (2 * 10**12, 10**9)


def test_every_switch_of_a_node_may_be_a_boolean() -> None:
    options = options_of(start_options.parser())
    assert render(*(f"options.{name}=false" for name, each in options.items() if each.nargs == 0))


@pytest.mark.parametrize(
    "text",
    [
        "options: {trail: on}",
        "options: {objects: no}",
        "options: {election-timeout: 1.5}",
        "options: {memory: 99999999999999999999}",
        "image: {tag: 1.10}",
        "nodeSelector: {ssd: yes}",
        "tolerations: [{value: 1}]",
        "serviceMonitor: {labels: {scrape: true}}",
    ],
)
def test_value_whose_text_yaml_has_lost_is_refused_by_name(text) -> None:
    with pytest.raises(subprocess.CalledProcessError) as refused:
        render(file=text)
    assert re.findall(r"([\w-]+):", text)[-1] in refused.value.stderr


def warnings_for(*values: str) -> list[str]:
    render()  # skips the test without helm
    command = (HELM, "install", "a", DEPLOY / "helm", "--dry-run=client", *(f"--set={each}" for each in values))
    notes = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    return re.findall(r"^WARNING: options\.(\S+) is ignored", notes, re.MULTILINE)


def test_notes_name_each_option_that_has_no_effect() -> None:
    assert warnings_for("options.maxmemory=1", "options.Memory=1", "options.Log_Format=json") == ["maxmemory", "Memory"]


def test_notes_know_every_option_of_a_node() -> None:
    assert warnings_for(*(f"options.{name}=x" for name in options_of(start_options.parser()))) == []


def test_zones_of_the_manual_spread_only_the_nodes_of_the_release() -> None:
    (zones,) = re.findall(r"```yaml\n(topologySpread.*?)```", (ROOT / "deploy" / "README.md").read_text(), re.DOTALL)
    documents = render("archiver.enabled=true", release="a", file=zones)
    (constraint,) = pod_of(documents, "a")["topologySpreadConstraints"]
    (given,) = yaml.safe_load(zones)["topologySpreadConstraints"]
    assert constraint == {**given, "labelSelector": {"matchLabels": {"app": "a"}}}
    pods = [each["spec"]["template"] for each in documents if "template" in each["spec"]]
    assert [each.get("metadata", {}).get("labels", {}).get("app") for each in pods].count("a") == 1


@pytest.mark.parametrize("one_per_machine", [False, True])
def test_affinity_is_added_to_the_rule_of_one_node_per_machine(one_per_machine) -> None:
    required, term = "requiredDuringSchedulingIgnoredDuringExecution", {"topologyKey": "rack"}
    given = {"nodeAffinity": {required: {"nodeSelectorTerms": []}}, "podAntiAffinity": {required: [term]}}
    values = yaml.safe_dump({"affinity": given, "oneNodePerMachine": one_per_machine})
    default = pod_of(render(release="a"), "a")["affinity"]["podAntiAffinity"][required]
    expected = {**given, "podAntiAffinity": {required: [term, *default * one_per_machine]}}
    assert pod_of(render(release="a", file=values), "a")["affinity"] == expected


def test_service_monitor_selects_the_metrics_port_of_one_service() -> None:
    documents = render("serviceMonitor.enabled=true", "archiver.enabled=true")
    (monitor,) = (each["spec"] for each in documents if each["kind"] == "ServiceMonitor")
    ports = [
        port["port"]
        for each in documents
        if each["kind"] == "Service"
        and monitor["selector"]["matchLabels"].items() <= each["metadata"]["labels"].items()
        for port in each["spec"]["ports"]
        if port["name"] == monitor["endpoints"][0]["port"]
    ]
    assert ports == [9101]


def test_pods_form_a_cluster_replace_a_lost_volume_and_are_archived(tmp_path, monkeypatch) -> None:
    require("unshare", "nsenter", "chroot", "ip", "openssl")
    monkeypatch.chdir(ROOT)
    manifest = saved(render("archiver.enabled=true"), tmp_path / "chart.yaml")
    assert run_in_namespaces("tests.deploy.pods", (manifest, str(tmp_path))) == 0


def test_api_server_accepts_the_chart_and_the_sidecar_in_a_restricted_namespace(tmp_path, monkeypatch) -> None:
    require("kube-apiserver", "kubectl", "etcd", "ip", "openssl")
    monkeypatch.chdir(ROOT)
    others = "maintenance=true,storage.className=fast,nodeSelector.disk=ssd,image.pullSecrets={login}"
    s3 = "archiver.location=s3://backups/store,archiver.environmentSecret=aws,tolerations[0].operator=Exists"
    manifests = (
        saved(render("archiver.enabled=true"), tmp_path / "default.yaml"),
        saved(render("archiver.enabled=true", others, s3), tmp_path / "other.yaml"),
        str(DEPLOY / "kubernetes-sidecar.yaml"),
    )
    assert run_in_namespaces("tests.deploy.api_server", (str(tmp_path), *manifests)) == 0


@pytest.mark.skipif(HELM is None, reason="needs helm")
@pytest.mark.parametrize("status", [{}, {"readyReplicas": 2}])
def test_upgrade_is_checked_unless_the_cluster_is_down_already(tmp_path, status) -> None:
    running = next(each for each in render() if each["kind"] == "StatefulSet") | {"status": status}
    chart = shutil.copytree(DEPLOY / "helm", tmp_path / "chart")
    hook = chart / "templates/health-check.yaml"
    hook.write_text(re.sub(r"lookup .* \.Release\.Name\b", ".Values.global", hook.read_text()))
    values = yaml.safe_dump({"global": running})
    output = subprocess.check_output((HELM, "template", chart, "--values=-"), input=values, text=True)
    assert ("pre-upgrade" in output) == bool(status)
