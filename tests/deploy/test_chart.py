"""The Helm chart: its values, the manifest that is generated from it, and its pods."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.deploy import api_server
from tests.deploy.pods import pod_of
from tests.harness.namespaces import namespaces_available, run_in_namespaces
from tests.harness.nodes import ROOT
from tests.harness.pods import variables_of
from tests.installed.releases import extract_source
from typed_raft.cli import start_options
from typed_raft.cli.configuration import options_of, parse_settings, unknown_variables, variable
from util.version import VERSION

HELM = shutil.which(os.environ.get("HELM", "helm"))
DEPLOY = ROOT / "deploy"
RELEASE_2_1_0 = "65beb9ea16c6e54216f3b29c0b70eb387f2ab1b5"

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


@pytest.mark.parametrize("spell", [str, str.upper, lambda name: name.replace("-", "_")])
def test_option_replaces_the_variable_of_the_chart(spell) -> None:
    names = list(options_of(start_options.parser()))
    (container,) = pod_of(render(*(f"options.{spell(each)}=x:1" for each in names)), "typed-raft")["containers"]
    listed = [(each["name"], each["value"]) for each in container["env"] if each["name"].startswith("TYPED_RAFT_")]
    assert sorted(name for name, _ in listed) == sorted(map(variable, names))
    assert {value for name, value in listed if name != "TYPED_RAFT_MEMORY"} == {"x:1"}  # values.yaml has `memory` too


def test_option_may_refer_to_a_variable_of_the_chart() -> None:
    (container,) = pod_of(render(file="options: {archive: $(TYPED_RAFT_DIRECTORY)/a}"), "typed-raft")["containers"]
    assert variables_of(container, "typed-raft-0", "a")["TYPED_RAFT_ARCHIVE"] == "/data/a"


def test_probes_and_service_follow_the_port_of_the_metrics_option() -> None:
    documents = render(file="options: {metrics: '[::]:9200'}")
    (container,) = pod_of(documents, "typed-raft")["containers"]
    services = [port for each in documents if each["kind"] == "Service" for port in each["spec"]["ports"]]
    assert {container[each]["httpGet"]["port"] for each in ("livenessProbe", "readinessProbe")} == {"metrics"}
    assert {"name": "metrics", "containerPort": 9200} in container["ports"]
    assert {"name": "metrics", "port": 9200} in services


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


def test_every_value_has_a_change_for_the_api_server() -> None:
    values = yaml.safe_load((DEPLOY / "helm" / "values.yaml").read_text())
    assert sorted(api_server.CHANGES) == sorted(api_server.names_of(values))


@pytest.mark.parametrize("installer", ["HELM", "HELM3", "kubectl"])
def test_api_server_accepts_each_upgrade_and_holds_what_an_installation_would(installer, tmp_path, monkeypatch) -> None:
    helm = shutil.which(os.environ.get("HELM3", "helm3")) if installer == "HELM3" else HELM
    require(helm or "Helm", "kube-apiserver", "kube-controller-manager", "kubectl", "etcd", "ip", "openssl")
    if not extract_source(RELEASE_2_1_0, tmp_path / "old"):
        pytest.skip("needs git, and the history of release 2.1.0")
    monkeypatch.chdir(ROOT)
    way = "manifests" if installer == "kubectl" else "helm"
    assert run_in_namespaces("tests.deploy.api_server", (way, str(Path(helm).absolute()), str(tmp_path))) == 0


def upgrade_of(running: dict, options: dict, folder: Path) -> subprocess.CompletedProcess:
    """Render the chart as if its `lookup` found the StatefulSet `running`."""
    chart = shutil.copytree(DEPLOY / "helm", folder / "chart")
    for each in (chart / "templates").iterdir():
        each.write_text(re.sub(r"lookup .* \.Release\.Name\b", ".Values.global", each.read_text()))
    values = yaml.safe_dump({"global": running, "options": options})
    command = (HELM, "template", chart, "--values=-")
    return subprocess.run(command, input=values, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("status", [{}, {"readyReplicas": 2}])
def test_upgrade_is_checked_unless_the_cluster_is_down_already(tmp_path, status) -> None:
    running = next(each for each in render() if each["kind"] == "StatefulSet") | {"status": status}
    done = upgrade_of(running, {}, tmp_path)
    assert (done.returncode, "pre-upgrade" in done.stdout) == (0, bool(status))


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize(
    ("added", "options", "is_repeated"),
    [
        (["TYPED_RAFT_TRAIL"], {"trail": "off"}, False),
        (["TYPED_RAFT_METRICS"], {}, True),
        ([], {"auto-replace": False}, True),
        ([], {"Memory": 1}, True),
    ],
)
def test_upgrade_is_refused_only_if_an_old_chart_may_have_repeated_a_variable(
    tmp_path, is_old, added, options, is_repeated
) -> None:
    running = next(each for each in render() if each["kind"] == "StatefulSet")
    running["spec"]["template"]["spec"]["containers"][0]["env"] += [{"name": each, "value": "x"} for each in added]
    if is_old:
        del running["metadata"]["annotations"]
    done = upgrade_of(running, options, tmp_path)
    assert (done.returncode != 0) == ("--cascade=orphan" in done.stderr) == (is_old and is_repeated), done.stderr
