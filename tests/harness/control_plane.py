"""Kubernetes' real API server and controllers on loopback. Use them inside `run_in_namespaces`, which ends them."""

import json
import secrets
import ssl
import subprocess
import time
from contextlib import closing, suppress
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any, Final

from tests.harness.nodes import until

_SERVER: Final = """kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir . --token-auth-file tokens
    --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none
    --service-cluster-ip-range 10.96.0.0/16 --disable-admission-plugins ServiceAccount
    --service-account-issuer test --service-account-key-file accounts.key
    --service-account-signing-key-file accounts.key"""
_CONTROLLERS: Final = """kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0
    --controllers statefulset,pvc-protection,disruption,garbagecollector"""


class ControlPlane:
    """etcd and an API server, which is up once the constructor returns. `directory/kubeconfig` gives access."""

    def __init__(self, directory: Path) -> None:
        self._directory, self._token = directory, secrets.token_hex()
        subprocess.run(("ip", "link", "set", "lo", "up"), check=True)
        subprocess.run(("openssl", "genrsa", "-out", "accounts.key", "2048"), cwd=directory, check=True)
        (directory / "tokens").write_text(f"{self._token},admin,admin,system:masters\n")
        cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": "apiserver.crt"}
        configuration = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self._token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        (directory / "kubeconfig").write_text(json.dumps(configuration))
        (directory / "kubeconfig").chmod(0o600)
        self._start("etcd --unsafe-no-fsync")
        self._start(_SERVER)
        until(self._is_up, "the API server is not up", 150)

    def _start(self, command: str) -> None:
        with (self._directory / f"{command.split(maxsplit=1)[0]}.log").open("w") as log:
            subprocess.Popen(command.split(), cwd=self._directory, stderr=log)

    def _is_up(self) -> bool:
        time.sleep(0.2)
        with suppress(OSError):
            return bool(self.request("GET", ""))
        return False

    def start_controllers(self) -> None:
        """Start the controllers that a StatefulSet needs."""
        self._start(_CONTROLLERS)

    def bind_claims(self) -> None:
        """Do what a provisioner would: mark each volume claim as bound, in a storage class that allows expansion."""
        expandable = {"metadata": {"name": "standard"}, "provisioner": "example.com/none", "allowVolumeExpansion": True}
        self.send("POST", "/apis/storage.k8s.io/v1/storageclasses", expandable)
        for claim in self.request("GET", "/persistentvolumeclaims")["items"]:
            path = f"/persistentvolumeclaims/{claim['metadata']['name']}"
            self.request("PATCH", path, {"spec": {"storageClassName": "standard"}})
            self.request("PATCH", f"{path}/status", {"status": {"phase": "Bound"}})

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Send a request about a core object of the namespace `default`, as `send` does."""
        return self.send(method, f"/api/v1/namespaces/default{path}", body)

    def send(self, method: str, path: str, body: object = None) -> Any:
        """Send a request, and return the reply. Return None if the object is gone or was replaced."""
        context = ssl.create_default_context(cafile=self._directory / "apiserver.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        with closing(HTTPSConnection("127.0.0.1", 6443, context=context, timeout=60)) as connection:
            connection.request(method, path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            if response.status in {404, 409}:
                return None
            if response.status >= 300:
                raise OSError(f"{method} {path}: {response.read().decode()}")
            return json.load(response)
