"""Submits manifests to a real kube-apiserver, as a dry run in a namespace with the Pod Security level `restricted`.

Usage, inside `run_in_namespaces`: python -m tests.deploy.api_server DIRECTORY MANIFEST...
"""

import secrets
import subprocess
import sys
import time
from pathlib import Path

import yaml

from tests.harness.nodes import until

LEVELS = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": LEVELS}}
TOKEN = secrets.token_hex()


def start(directory: Path) -> None:
    """Start etcd and the API server, which end with the PID namespace."""
    subprocess.run(("ip", "link", "set", "lo", "up"), check=True)
    subprocess.run(("openssl", "genrsa", "-out", "accounts.key", "2048"), cwd=directory, check=True)
    (directory / "tokens").write_text(f"{TOKEN},admin,admin,system:masters\n")
    server = """kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir . --token-auth-file tokens
        --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none
        --service-cluster-ip-range 10.96.0.0/16 --disable-admission-plugins ServiceAccount
        --service-account-issuer test --service-account-key-file accounts.key
        --service-account-signing-key-file accounts.key"""
    for command in (["etcd", "--unsafe-no-fsync"], server.split()):
        with (directory / f"{command[0]}.log").open("w") as log:
            subprocess.Popen(command, cwd=directory, stderr=log)


def apply(directory: Path, documents, *options: str) -> subprocess.CompletedProcess:
    access = ("--server", "https://127.0.0.1:6443", "--token", TOKEN, "--certificate-authority", "apiserver.crt")
    private = ("--kubeconfig", "/dev/null", "--cache-dir", "cache", "--namespace", "shop")
    command = ("kubectl", *access, *private, "apply", "--validate=strict", "--warnings-as-errors", "-f", "-", *options)
    text = yaml.safe_dump_all(documents)
    return subprocess.run(command, input=text, cwd=directory, capture_output=True, text=True, check=False)


def pod_from(workload: dict) -> dict:
    """Return the pod that a controller would create. Only pods are refused; their controllers get a warning."""
    specification = workload["spec"]["template"]["spec"]
    names = [each["metadata"]["name"] for each in workload["spec"].get("volumeClaimTemplates", ())]
    claims = [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in names]
    specification = {**specification, "volumes": specification["volumes"] + claims}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": workload["metadata"], "spec": specification}


def main(directory: Path, *manifests: Path) -> None:
    start(directory)
    until(lambda: time.sleep(1) or not apply(directory, [NAMESPACE]).returncode, "the API server is not up", 150)
    for manifest in manifests:
        documents = list(yaml.safe_load_all(manifest.read_text()))
        pods = [pod_from(each) for each in documents if "template" in each.get("spec", ())]
        done = apply(directory, documents + pods, "--dry-run=server")
        assert done.returncode == 0, done.stderr
        print(done.stdout, end="")
    del pods[0]["spec"]["securityContext"]
    assert "violates PodSecurity" in apply(directory, pods, "--dry-run=server").stderr, "the level is not enforced"


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
