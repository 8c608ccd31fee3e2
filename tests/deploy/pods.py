"""Runs the pods of a rendered chart as processes, with exactly their arguments, variables and mounts.

Usage, inside `run_in_namespaces`: python -m tests.deploy.pods MANIFEST DIRECTORY. Each pod has a network namespace and
a root directory of its own, which is read-only except for its volumes.
"""

import os
import re
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import redis
import yaml

from tests.harness.manual import block
from tests.harness.namespaces import address_of, machines
from tests.harness.nodes import ROOT, Endpoint, until
from tests.harness.pods import entering

PODS = ("typed-raft-0", "typed-raft-1", "typed-raft-2", "typed-raft-archiver-0")
HOSTS = tuple(f"{each}.typed-raft-peers.default.svc" for each in PODS)
TIMEOUT_S = 120


def pod_of(documents, name: str) -> dict:
    """Return the pod specification of a StatefulSet."""
    (found,) = (each for each in documents if (each["kind"], each["metadata"]["name"]) == ("StatefulSet", name))
    return found["spec"]["template"]["spec"]


def create_secrets(directory: Path) -> dict[str, dict[str, Path]]:
    """Run the manual's `openssl` commands, and return the files of each secret that its `kubectl` commands create."""
    manual = (ROOT / "deploy" / "README.md").read_text()
    commands = re.search(r'^new="openssl.*?(?=^```)', manual, re.DOTALL | re.MULTILINE)[0]
    subprocess.run(("sh", "-ec", commands), cwd=directory, check=True, capture_output=True)
    return {
        name: {each: directory / each for each in re.findall(r"--from-file (\S+)", files)}
        for name, files in re.findall(r"kubectl create secret generic (\S+) (.*)", manual)
    }


class Pod:
    """A pod of a StatefulSet, in the network namespace that the command prefix `inside` enters."""

    def __init__(self, name: str, documents, secrets, inside, directory: Path) -> None:
        specification = pod_of(documents, name.rpartition("-")[0])
        (self.container,) = specification["containers"]
        self.name, self.directory, self._inside = name, directory / name, inside
        for mount in self.container["volumeMounts"]:
            (self.directory / mount["name"]).mkdir(parents=True)
        for volume in (each for each in specification["volumes"] if "secret" in each):
            files = secrets[volume["secret"]["secretName"]]
            for item in volume["secret"].get("items", [{"key": each, "path": each} for each in files]):
                shutil.copy(files[item["key"]], self.directory / volume["name"] / item["path"])

    def _command(self, *program: str) -> tuple[str, ...]:
        return *entering(self.container, self.name, self.directory, self._inside), *program

    def start(self) -> None:
        command = self._command(sys.executable, "-m", "typed_raft", *self.container["args"])
        self.process = subprocess.Popen(command)  # it ends with the PID namespace

    def run(self, *arguments: str) -> subprocess.CompletedProcess:
        """Do what `kubectl exec POD -- typed-raft ARGUMENTS` does."""
        command = self._command(sys.executable, "-m", "typed_raft", *arguments)
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def is_ready(self, host: str) -> bool:
        """Send the readiness probe, with the image's health command."""
        probe = self.container["readinessProbe"]["httpGet"]
        (port,) = (each["containerPort"] for each in self.container["ports"] if each["name"] == probe["port"])
        assert (probe["path"], self.process.poll()) == ("/readyz", None)
        command = (sys.executable, "-IS", ROOT / "deploy" / "typed-raft-ready")
        environment = os.environ | {"TYPED_RAFT_METRICS": f"{host}:{port}"}
        return not subprocess.run(command, env=environment, capture_output=True, check=False).returncode


def main(manifest: Path, directory: Path) -> None:
    documents, secrets = list(yaml.safe_load_all(manifest.read_text())), create_secrets(directory)
    access = {"ssl": True, "ssl_ca_certs": str(directory / "ca.crt"), "password": (directory / "password").read_text()}

    def command(number, *words):
        with suppress(redis.RedisError), Endpoint(host=HOSTS[number], port=7001, access=access).connect() as client:
            return client.execute_command(*words)
        return None

    with machines(directory, HOSTS) as network:
        *nodes, archiver = (
            Pod(name, documents, secrets, endpoint.inside, directory)
            for name, endpoint in zip(PODS, network.endpoints, strict=True)
        )
        for node in nodes:
            node.start()
        for number, node in enumerate(nodes):
            until(lambda: node.is_ready(address_of(number)), f"{node.name} is not ready", TIMEOUT_S)  # noqa: B023
        until(lambda: command(0, "SET", "kept", "yes"), "a write fails", TIMEOUT_S)
        archiver.start()

        nodes[1].process.kill()
        nodes[1].process.wait()
        shutil.rmtree(nodes[1].directory / "data")
        (nodes[1].directory / "data" / "lost+found").mkdir(parents=True)
        nodes[1].start()
        until(lambda: command(1, "GET", "kept") == "yes", "the empty pod lacks the write", TIMEOUT_S)

        def is_replaced():
            listed = command(0, "RAFT", "MEMBERS") or ""
            return "0004" in listed and listed.count('"standing"') == listed.count('"standing": "voter"') == 3

        until(is_replaced, "the lost member is not replaced", TIMEOUT_S)
        until(lambda: nodes[1].run("status").returncode == 0, "`status` fails in a pod", TIMEOUT_S)
        until(lambda: archiver.run("verify", "/archive/store").returncode == 0, "there is no archive", TIMEOUT_S)
        _, *forgetting = block("../deploy/README.md", "archivers --forget").partition(" -- ")[2].split()
        until(lambda: nodes[0].run(*forgetting).returncode == 0, "the archiver cannot be forgotten", TIMEOUT_S)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
