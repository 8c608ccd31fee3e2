"""The deployment files follow the manuals of their tools, and our sizing rule."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.harness.namespaces import namespaces_available
from typed_raft.cli import proxy
from typed_raft.cli.configuration import parse_settings, unknown_variables

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"


def container() -> dict:
    stateful_set = list(yaml.safe_load_all((DEPLOY / "kubernetes.yaml").read_text()))[-1]
    return stateful_set["spec"]["template"]["spec"]["containers"][0]


def pod_environment() -> dict[str, str]:
    """The variables of the second pod in the namespace `shop`. A value may refer to earlier ones."""
    fields, variables = {"metadata.name": "typed-raft-1", "metadata.namespace": "shop"}, {}
    for each in container()["env"]:
        value = each["value"] if "value" in each else fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
        variables[each["name"]] = re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], value)
    return variables


def test_kubernetes_pods_advertise_names_that_resolve_in_other_namespaces() -> None:
    names = [f"typed-raft-{number}.typed-raft-peers.shop.svc:7001" for number in range(3)]
    variables = pod_environment()
    assert (variables["TYPED_RAFT_CLUSTER"].split(","), variables["TYPED_RAFT_ADDRESS"]) == (names, names[1])


def test_memory_limits_of_containers_follow_the_sizing_rule() -> None:
    service = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"]["db1"]
    limits = [
        (pod_environment(), container()["resources"]["limits"]["memory"]),
        (service["environment"], service["mem_limit"]),
    ]
    for variables, limit in limits:
        gibibytes = int(re.fullmatch(r"(\d+)(Gi|g)", limit)[1])
        assert 2.5 * int(variables["TYPED_RAFT_MEMORY"]) + 200 <= gibibytes * 1024


def test_proxy_accepts_the_options_of_its_sidecar_and_its_configuration_file(monkeypatch) -> None:
    parsed, _ = parse_settings(proxy.parser(), ["--config", str(DEPLOY / "proxy.toml")])
    assert (parsed.nodes, parsed.listen) == ("db1:7001,db2:7001,db3:7001", "127.0.0.1:6379")
    pod = yaml.safe_load((DEPLOY / "kubernetes-sidecar.yaml").read_text())["spec"]["template"]["spec"]
    (sidecar,) = pod["initContainers"]
    for each in sidecar["env"]:
        monkeypatch.setenv(each["name"], each["value"])
    parsed, _ = parse_settings(proxy.parser(), [])
    assert (list(unknown_variables(proxy.parser())), parsed.metrics) == ([], "0.0.0.0:9102")
    assert 2.5 * parsed.buffers + 100e6 <= int(sidecar["resources"]["limits"]["memory"].removesuffix("Mi")) * 2**20


def test_container_image_installs_only_packages_of_the_lock_file() -> None:
    download, install = re.findall(r"pip (.*)", (DEPLOY / "Dockerfile").read_text())
    assert re.match(r"download .*--requirement /source/requirements.lock --dest /wheels", download)
    assert re.match(r"install .*--no-index --find-links /wheels", install)


def test_container_image_uses_the_python_that_ci_installs_and_tests_as_the_newest() -> None:
    (version,) = set(re.findall(r"^FROM python:([\d.]+)-", (DEPLOY / "Dockerfile").read_text(), re.MULTILINE))
    assert f"\nconda_install python={version} " in (DEPLOY.parent / ".ci" / "run").read_text()
    assert f"\nnewest={version}\n" in (DEPLOY.parent / "tools" / "try-pythons").read_text()


@pytest.mark.processes
def test_haproxy_starts_with_an_unknown_name_and_follows_changes_of_dns(tmp_path) -> None:
    if not (shutil.which("haproxy") and namespaces_available()):
        pytest.skip("needs haproxy, and permission to create network namespaces")
    script = Path(__file__).with_name("haproxy_with_dns.py")
    private = ("unshare", "--map-root-user", "--net", "--mount")
    command = (*private, sys.executable, script, DEPLOY / "haproxy.cfg", tmp_path)
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
