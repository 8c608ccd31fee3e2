"""A stand-in for the scheduler and the kubelet: it runs each pod as a process, and reports its state."""

import base64
import shlex
import subprocess
import time
from collections.abc import Mapping
from contextlib import closing, suppress
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any, Final, Never

from tests.harness.control_plane import ControlPlane
from tests.harness.nodes import Endpoint
from tests.harness.pods import entering

BACK_OFF_S: Final = 5.0


@dataclass
class _Container:
    command: tuple[str, ...]
    process: subprocess.Popen[bytes] | None = None
    next_start_at: float = 0.0
    is_stopping: bool = False
    reported: object = None

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None


class Kubelet:
    """Runs each pod at its entry of `places`. In `directory`, `POD.log` is its log, and `POD.exec` enters it.

    It has no liveness probes and no resource limits, and reads secrets only when a pod is created.
    """

    def __init__(self, api: ControlPlane, directory: Path, places: Mapping[str, Endpoint]) -> None:
        self._request, self._directory, self._places = api.request, directory, places
        self._containers: dict[str, _Container] = {}
        self.unschedulable: set[str] = set()
        """The names of the pods that stay pending once they are created anew."""

    def run(self) -> Never:
        while True:
            for pod in self._request("GET", "/pods")["items"]:
                self._synchronize(pod["metadata"]["name"], pod["metadata"]["uid"], pod)
            time.sleep(0.5)

    def _synchronize(self, name: str, uid: str, pod: Mapping[str, Any]) -> None:
        container = self._containers.get(uid)
        if container is None:
            if name not in self.unschedulable:
                self._schedule(name, uid, pod["spec"])
        elif "deletionTimestamp" not in pod["metadata"]:
            may_start = container.process is None or pod["spec"]["restartPolicy"] == "Always"
            if may_start and not container.is_running and time.monotonic() >= container.next_start_at:
                container.next_start_at = time.monotonic() + BACK_OFF_S
                with (self._directory / f"{name}.log").open("a") as log:
                    container.process = subprocess.Popen(container.command, stdout=log, stderr=log)
            self._report(name, pod["spec"], container)
        elif container.process is None or not container.is_running:
            (self._directory / f"{name}.exec").unlink(missing_ok=True)
            self._request("DELETE", f"/pods/{name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
        elif not container.is_stopping:
            container.is_stopping = True
            container.process.terminate()

    def _schedule(self, name: str, uid: str, specification: Mapping[str, Any]) -> None:
        folder = self._directory / "pods" / uid
        folder.mkdir(parents=True, exist_ok=True)
        binding = {"metadata": {"name": name, "uid": uid}, "target": {"name": "machine"}}
        has_volumes = all(self._provide(each, folder / each["name"]) for each in specification["volumes"])
        if has_volumes and self._request("POST", f"/pods/{name}/binding", binding):
            (container,) = specification["containers"]
            prefix = entering(container, name, folder, self._places[name].inside)
            (self._directory / f"{name}.exec").write_text(f'exec {shlex.join(prefix)} "$@"\n')
            program = container.get("command", ["typed-raft"])
            self._containers[uid] = _Container((*prefix, *program, *container.get("args", ())))

    def _provide(self, volume: Mapping[str, Any], path: Path) -> bool:
        """Put a volume at `path`. Return False if its claim is missing or is being deleted."""
        if source := volume.get("persistentVolumeClaim"):
            claim = self._request("GET", f"/persistentvolumeclaims/{source['claimName']}")
            if claim is None or "deletionTimestamp" in claim["metadata"]:
                return False
            disk = self._directory / "volumes" / claim["metadata"]["uid"]
            (disk / "lost+found").mkdir(parents=True, exist_ok=True)
            path.unlink(missing_ok=True)
            path.symlink_to(disk)
        path.mkdir(exist_ok=True)
        if source := volume.get("secret"):
            files = self._request("GET", f"/secrets/{source['secretName']}")["data"]
            for item in source.get("items", [{"key": each, "path": each} for each in files]):
                (path / item["path"]).write_bytes(base64.b64decode(files[item["key"]]))
        return True

    def _report(self, name: str, specification: Mapping[str, Any], container: _Container) -> None:
        phase, is_ready = "Running", container.is_running and self._probe(name, specification["containers"][0])
        if container.process and not container.is_running and specification["restartPolicy"] == "Never":
            phase = "Failed" if container.process.returncode else "Succeeded"
        status = {"phase": phase, "conditions": [{"type": "Ready", "status": str(is_ready)}]}
        if status != container.reported and self._request("PATCH", f"/pods/{name}/status", {"status": status}):
            container.reported = status

    def _probe(self, name: str, container: Mapping[str, Any]) -> bool:
        if (probe := container.get("readinessProbe")) is None:
            return True
        (port,) = (each["containerPort"] for each in container["ports"] if each["name"] == probe["httpGet"]["port"])
        connection = HTTPConnection(self._places[name].host, port, timeout=probe["timeoutSeconds"])
        with suppress(OSError, HTTPException), closing(connection):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        return False
