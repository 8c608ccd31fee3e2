"""Installs and upgrades the chart, or the plain manifests, on a real kube-apiserver with its real controllers.

Usage, inside `run_in_namespaces`: python -m tests.deploy.api_server helm|manifests HELM DIRECTORY. DIRECTORY/old holds
the source of release 2.1.0. After each step, the server must hold what a new installation would create, and its
pods must satisfy the Pod Security level `restricted`. There is no kubelet, so no pod runs.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.harness.control_plane import ControlPlane
from tests.harness.manual import block
from tests.harness.nodes import ROOT, until

PAGE = "../deploy/README.md"
OLD = "old/deploy"
PODS = "/api/v1/namespaces/empty/pods"
TIMEOUT_S = 120

_ZONE = "topology.kubernetes.io/zone"
_IN_A_ZONE = {"weight": 1, "preference": {"matchExpressions": [{"key": _ZONE, "operator": "Exists"}]}}
CHANGES = {
    "archiver.enabled": True,
    "serviceMonitor.enabled": True,
    "storage.size": "20Gi",
    "storage.className": "fast",
    "archiver.storage.size": "60Gi",
    "archiver.storage.className": "slow",
    "archiver.location": "s3://backups/store",
    "archiver.environmentSecret": "other-aws",
    "archiver.keep": "30d",
    "archiver.resources.requests.cpu": "200m",
    "archiver.resources.requests.memory": "512Mi",
    "serviceMonitor.labels": {"release": "prometheus"},
    "image.repository": "registry.example.com/typed-raft",
    "image.tag": "next",
    "image.pullPolicy": "Always",
    "image.pullSecrets": ["login"],
    "replicas": 5,
    "tlsSecret": "other-tls",
    "passwordSecret": "other-password",
    "resources.limits.memory": "2Gi",
    "resources.requests.cpu": "2",
    "resources.requests.memory": "2Gi",
    "options.memory": 700,
    "oneNodePerMachine": False,
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"operator": "Exists"}],
    "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [_IN_A_ZONE]}},
    "topologySpreadConstraints": [{"topologyKey": _ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}],
    "disruptionBudget": False,
    "maintenance": True,
}
"""Another value for each one of `values.yaml`. The changes add up, in this order."""

REPLACING = {"options.auto-replace": False, "options.metrics": "*:9200"}
"""Options for which the chart has a variable of its own."""

GROUPS = {
    "StatefulSet": "apis/apps/v1",
    "Service": "api/v1",
    "Secret": "api/v1",
    "PodDisruptionBudget": "apis/policy/v1",
    "ServiceMonitor": "apis/monitoring.coreos.com/v1",
}

PREREQUISITES = """
apiVersion: v1
kind: Namespace
metadata: {name: empty, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition  # stands in for the Prometheus Operator's, and accepts any field
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""

_APPLY = "kubectl apply --validate=strict --warnings-as-errors"


def names_of(values: dict, prefix: str = "") -> Iterator[str]:
    """Yield the name of each value, as `--set` writes it."""
    for key, value in values.items():
        yield from names_of(value, f"{prefix}{key}.") if isinstance(value, dict) and value else [prefix + key]


def flags(values: dict) -> str:
    return shlex.join(f"--set-json={name}={json.dumps(value)}" for name, value in values.items())


def pod_from(workload: dict) -> dict:
    """Return the pod that a controller would create. Only pods are refused; their controllers get a warning."""
    specification = workload["spec"]["template"]["spec"]
    names = [each["metadata"]["name"] for each in workload["spec"].get("volumeClaimTemplates", ())]
    claims = [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in names]
    specification = {**specification, "volumes": specification["volumes"] + claims}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": workload["metadata"], "spec": specification}


def path_of(kind: str, namespace: str) -> str:
    return f"/{GROUPS[kind]}/namespaces/{namespace}/{kind.lower()}s"


def content_of(stored: dict) -> dict:
    """Return an object without what the server has allocated for it, or the installer has noted."""
    specification = {key: value for key, value in stored.get("spec", {}).items() if not key.startswith("clusterIP")}
    labels = {key: value for key, value in stored["metadata"]["labels"].items() if not key.endswith("/managed-by")}
    return {"labels": labels, "spec": specification, "data": stored.get("data")}


class Cluster:
    """The API server, with the release `typed-raft` in the namespace `default`. Subclasses install it."""

    def __init__(self, helm: str, directory: Path) -> None:
        self.directory, self.values, self.api = directory, {}, ControlPlane(directory)
        (directory / "deploy").symlink_to(ROOT / "deploy")
        (directory / "helm").symlink_to(helm)
        self.run(f"{_APPLY} -f -", PREREQUISITES)
        self.api.start_controllers()

    def run(self, commands: str, text: str = "") -> str:
        """Run shell commands up to the first failure, which raises OSError. Return their output."""
        home = str(self.directory)
        variables = {"PATH": f"{home}:{os.environ['PATH']}", "HOME": home, "KUBECONFIG": f"{home}/kubeconfig"}
        done = subprocess.run(
            ("bash", "-ec", commands),
            input=text,
            cwd=home,
            env=variables,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        if done.returncode:
            raise OSError(f"{commands}\nexited with {done.returncode}: {done.stderr}")
        return done.stdout

    def render(self, source: str = "deploy") -> str:
        return self.run(f"helm template typed-raft {source}/helm {flags(self.values)}")

    def installation(self, source: str = "deploy") -> str:
        """Return the command that installs the files of `source` with `values`, or upgrades to them."""
        raise NotImplementedError

    def procedure(self, commands: str) -> str:
        """Return the manual's commands as this installer runs them."""
        raise NotImplementedError

    def stored(self) -> dict:
        """Return the objects of the release."""
        return {
            (kind, each["metadata"]["name"]): content_of(each)
            for kind in GROUPS
            for each in self.api.send("GET", f"{path_of(kind, 'default')}?labelSelector=app")["items"]
        }

    def check(self, source: str = "deploy") -> None:
        """Compare the release with a dry run of a new installation, in another namespace."""
        expected = {}
        for each in yaml.load_all(self.render(source), yaml.CSafeLoader):
            created = self.try_out(path_of(each["kind"], "empty"), each)
            expected[each["kind"], each["metadata"]["name"]] = content_of(created)
            if each["kind"] == "StatefulSet":
                assert self.try_out(PODS, pod_from(each))
        assert (stored := self.stored()) == expected, f"With {self.values}, the server has\n{stored}, not\n{expected}"

    def try_out(self, path: str, document: dict) -> dict:
        return self.api.send("POST", f"{path}?dryRun=All&fieldValidation=Strict", document)

    def deploy(self, values: dict, source: str = "deploy") -> None:
        self.values = values
        self.run(self.installation(source))
        self.check(source)

    def objects(self, plural: str, app: str) -> list[dict]:
        return self.api.request("GET", f"/{plural}?labelSelector=app={app}")["items"]


class WithHelm(Cluster):
    def installation(self, source: str = "deploy") -> str:
        return f"helm upgrade --install typed-raft {source}/helm --reset-values {flags(self.values)}"

    def procedure(self, commands: str) -> str:
        return commands.replace(" --wait", "")  # no pod becomes ready


class WithManifests(Cluster):
    """Applies `kubernetes.yaml`. With values, the rendered chart stands for a copy that the operator has edited."""

    def installation(self, source: str = "deploy") -> str:
        if not self.values:
            manifest = f"cat {source}/kubernetes.yaml"
        else:
            manifest = f"helm template typed-raft {source}/helm {flags(self.values)}"
        kinds = ("policy/v1/PodDisruptionBudget", "apps/v1/StatefulSet", "core/v1/Secret")
        removable = (*kinds, "monitoring.coreos.com/v1/ServiceMonitor")
        return (
            f"{manifest} | {_APPLY} -f - --prune -l app {' '.join(f'--prune-allowlist={each}' for each in removable)}"
        )

    def procedure(self, commands: str) -> str:
        return commands.partition("helm upgrade")[0] + self.installation()


def error_of(function, *arguments) -> str:
    """Return the message of a command or request that must fail."""
    with pytest.raises(OSError) as raised:  # noqa: PT011  # the caller examines the message
        function(*arguments)
    return str(raised.value)


def check_refused(cluster: Cluster) -> None:
    """Check that the server refuses to change a StatefulSet's volumes, in the words that the manual quotes."""
    error = error_of(cluster.run, cluster.installation())
    assert "updates to statefulset spec for fields other than" in error, error


def uids(objects: list[dict]) -> set[str]:
    return {each["metadata"]["uid"] for each in objects}


def enlarge_volumes(cluster: Cluster) -> None:
    """Follow the manual after a refused upgrade. The claims must grow, and the new StatefulSet must adopt the pods."""
    cluster.api.bind_claims()
    pods, claims = (uids(cluster.objects(each, "typed-raft")) for each in ("pods", "persistentvolumeclaims"))
    check_refused(cluster)
    cluster.run(cluster.procedure(block(PAGE, "--cascade=orphan")))
    until(lambda: is_settled(cluster), "the pods are not adopted", TIMEOUT_S)
    grown = cluster.objects("persistentvolumeclaims", "typed-raft")
    assert (uids(cluster.objects("pods", "typed-raft")), uids(grown)) == (pods, claims)
    assert [each["spec"]["resources"]["requests"]["storage"] for each in grown] == ["20Gi"] * 3


def is_settled(cluster: Cluster) -> bool:
    """Return True once the nodes' StatefulSet has three pods, none of which it wants to replace."""
    found = cluster.api.send("GET", f"{path_of('StatefulSet', 'default')}/typed-raft")
    status = found["status"]
    return (status.get("observedGeneration"), status.get("updatedReplicas")) == (found["metadata"]["generation"], 3)


def enlarge_archive(cluster: Cluster) -> None:
    """Follow the manual after a refused upgrade. Only the archiver's claim must grow."""
    check_refused(cluster)
    cluster.run(cluster.procedure(block(PAGE, "archiver.storage.size=")))
    claims = cluster.api.request("GET", "/persistentvolumeclaims")["items"]
    assert [each["spec"]["resources"]["requests"]["storage"] for each in claims] == ["60Gi", *["20Gi"] * 3]


def move_archive(cluster: Cluster) -> None:
    """Follow the manual after a refused upgrade. The old archive's claim must remain."""
    (claim,) = cluster.objects("persistentvolumeclaims", "typed-raft-archiver")
    check_refused(cluster)
    cluster.values["archiver.environmentSecret"] = "aws"
    cluster.run(cluster.procedure(block(PAGE, "archiver.location=s3://")))

    def has_moved() -> bool:
        return "s3://" in str([each["spec"] for each in cluster.objects("pods", "typed-raft-archiver")])

    until(has_moved, "the archiver's pod is not replaced", TIMEOUT_S)
    assert cluster.objects("persistentvolumeclaims", "typed-raft-archiver") == [claim]


def deletion(name: str) -> str:
    """Return the manual's command that deletes a StatefulSet."""
    commands = (block(PAGE, "--cascade=orphan") + block(PAGE, "archiver.location=s3://")).splitlines()
    return next(each for each in commands if f"statefulset {name} " in f"{each} ").removesuffix("&&")


def change_each_value(cluster: Cluster) -> None:
    for name, value in CHANGES.items():
        before = cluster.stored()
        cluster.values[name] = value
        if name == "storage.size":
            enlarge_volumes(cluster)
        elif name == "archiver.storage.size":
            enlarge_archive(cluster)
        elif name == "archiver.location":
            move_archive(cluster)
        else:
            if "storage." in name:
                cluster.run(deletion("typed-raft-archiver" if name.startswith("archiver.") else "typed-raft"))
            cluster.run(cluster.installation())
        cluster.check()
        assert cluster.stored() != before, f"{name} has no effect"


def check_sidecar(cluster: Cluster) -> None:
    cluster.run(f"for source in {OLD} deploy {OLD}; do {_APPLY} -f $source/kubernetes-sidecar.yaml; done")
    pod = pod_from(yaml.safe_load((ROOT / "deploy" / "kubernetes-sidecar.yaml").read_text()))
    assert cluster.try_out(PODS, pod)
    del pod["spec"]["securityContext"]
    assert "violates PodSecurity" in error_of(cluster.try_out, PODS, pod), "the level is not enforced"


def roll_back(cluster: Cluster, values: dict, source: str = "deploy") -> None:
    """Return to Helm's previous revision, which must have these values and this chart."""
    cluster.values = values
    cluster.run("helm rollback typed-raft")
    cluster.check(source)


def upgrade_with_repeated_variables(cluster: Cluster) -> None:
    """Follow the chart's advice for a release of 2.1.0 whose options repeat variables, and go back in the same way.

    The options date from the installation, and the upgrade drops them. Or they were added later, and it keeps them.
    """
    repeating = {"options.auto-replace": False, "options.metrics": "*:9101"}
    like_helm_3 = " --server-side=false" * (not cluster.run("helm version --short").startswith("v3"))
    for *history, wanted in ((repeating, {}), ({}, repeating, repeating)):
        cluster.run("helm uninstall typed-raft")
        for values in history:
            cluster.values = values
            cluster.run(cluster.installation(OLD) + like_helm_3)
        cluster.values = wanted
        advice = error_of(cluster.run, cluster.installation())
        cluster.run(re.search(r"`(kubectl[^`]* delete [^`]*)`", advice)[1])
        cluster.deploy(wanted)
    cluster.run(deletion("typed-raft"))
    roll_back(cluster, repeating, OLD)


def main(way: str, helm: str, directory: str) -> None:
    cluster = {"helm": WithHelm, "manifests": WithManifests}[way](helm, Path(directory))
    cluster.deploy({})
    until(lambda: is_settled(cluster), "there are no pods", TIMEOUT_S)
    change_each_value(cluster)
    changed, deletions = cluster.values, f"{deletion('typed-raft')}\n{deletion('typed-raft-archiver')}"
    cluster.run(deletions)
    cluster.deploy({}, OLD)
    if way == "helm":
        cluster.run(deletion("typed-raft"))
        roll_back(cluster, changed)  # across every change of the volumes
        cluster.run(deletions)
        roll_back(cluster, {}, OLD)
    for values, source in (({}, "deploy"), (REPLACING, "deploy"), ({}, "deploy"), ({}, OLD)):
        cluster.deploy(values, source)
    if way == "helm":
        upgrade_with_repeated_variables(cluster)
    else:
        check_sidecar(cluster)


if __name__ == "__main__":
    main(*sys.argv[1:])
