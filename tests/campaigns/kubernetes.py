"""The Kubernetes procedures of deploy/README.md, with Helm, a real API server and the real StatefulSet controller.

A stand-in for the kubelet runs the pods as processes, and replaces `kubectl exec`. The namespace enforces the Pod
Security level `restricted`. A client increments a counter through a proxy, and must see no error and no wrong value.
At the end, every pod is restarted, and the archive must have the last value.

It needs conda-forge's `kubernetes-server`, `kubernetes-client`, `kubernetes-helm` 4 and `etcd` on the PATH. Everything
runs in private namespaces, without access to any other network.
"""

import json
import os
import subprocess
import sys
import threading
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from tests.harness.control_plane import ControlPlane
from tests.harness.counter import Counter
from tests.harness.kubelet import Kubelet
from tests.harness.manual import block, line
from tests.harness.namespaces import Machines, machines
from tests.harness.nodes import ROOT, Endpoint, until
from tests.harness.runner import Parser, require

IN_NAMESPACES = True
PAGE: Final = "../deploy/README.md"
TIMEOUT_S: Final = 300
PODS: Final = (*(f"typed-raft-{each}" for each in range(4)), "typed-raft-archiver-0", "typed-raft-health-check")
HOSTS: Final = tuple(f"{each}.typed-raft-peers.default.svc" for each in PODS)
_KUBECTL: Final = """kubectl() {
  [ "$1" = exec ] || { command kubectl "$@"; return; }
  [ "$2" != -i ] || shift
  sh "$2.exec" "${@:4}"
}
"""


class Release:
    """The installed chart with its archiver, a proxy, and a client."""

    def __init__(self, directory: Path, network: Machines) -> None:
        self.directory, self.archive = directory, "/archive/store"
        self.api = ControlPlane(directory)
        self.api.start_controllers()
        self.kubelet = Kubelet(self.api, directory, dict(zip(PODS, network.endpoints, strict=True)))
        threading.Thread(target=self.kubelet.run, daemon=True).start()
        self.run(f'mkdir deploy; cp -r "{ROOT}/deploy/helm" deploy')
        self.run("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
        self.run(block(PAGE, 'new="openssl'))
        self.run(f"{block(PAGE, 'helm install').strip()} --set archiver.enabled=true")
        nodes = ",".join(f"{each}:7001" for each in HOSTS[:3])
        with (directory / "proxy.log").open("w") as log:
            command = (sys.executable, "-m", "typed_raft", "proxy", nodes, "--tls", directory / "ca.crt")
            subprocess.Popen(command, cwd=ROOT, stderr=log)
        self.wait_for_log("proxy", "serves clients")
        self.client = Counter(lambda: Endpoint(port=6379, access={"password": (directory / "password").read_text()}))

    def run(self, commands: str, *, code: int | None = 0) -> str:
        """Run shell commands up to the first failure, and return their output. Any other exit code is an error."""
        home = str(self.directory)
        done = subprocess.run(
            ("bash", "-ec", _KUBECTL + commands),
            cwd=home,
            env={"PATH": os.environ["PATH"], "HOME": home, "KUBECONFIG": f"{home}/kubeconfig"},
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        assert code in {None, done.returncode}, f"{commands}\nexited with {done.returncode}: {done.stderr}"
        return done.stdout

    def set(self, value: str, *, code: int = 0) -> None:
        self.run(f"{line(PAGE, 'reuse-values --wait')} --set {value}", code=code)

    def wait_for_log(self, name: str, text: str) -> None:
        until(lambda: text in (self.directory / f"{name}.log").read_text(), f"{name} has not logged {text}", TIMEOUT_S)

    def uids(self) -> list[str]:
        """Return the IDs of the first three pods, which change when a pod is created anew."""
        return [self.api.request("GET", f"/pods/{each}")["metadata"]["uid"] for each in PODS[:3]]

    def members(self, asked: int = 0) -> list[str]:
        """Wait for a healthy cluster, and return the IDs of its members."""
        status = json.loads(self.run(f"kubectl exec {PODS[asked]} -- typed-raft status --wait --json"))
        return [each["node"] for each in status["nodes"]]

    def wait_for_archive(self) -> None:
        """Wait until the archive has the value of the paused client."""
        export = f"kubectl exec typed-raft-archiver-0 -- typed-raft export {self.archive} - --format jsonl"
        until(lambda: f'"{self.client.value}"' in self.run(export, code=None), "the archive is behind", TIMEOUT_S)

    def maintain(self, commands: str, archive: str) -> None:
        """Run a procedure that creates a new cluster."""
        self.run(commands.replace("=NEW", f"={archive}"))
        self.archive = archive


def upgrade(release: Release) -> None:
    before = release.uids()
    values = "--set image.tag=next,options.fast-failover=false"
    release.run(block(PAGE, "reuse-values --wait").replace("reuse-values", f"reuse-values {values}"))
    assert set(before).isdisjoint(release.uids()), "a pod was not upgraded"


def upgrade_while_down(release: Release) -> None:
    before = release.uids()
    release.kubelet.unschedulable.add(PODS[1])
    release.run(f"kubectl delete pod {PODS[1]}")
    release.set("options.memory=250", code=1)
    release.wait_for_log(PODS[-1], "Timed out")
    assert release.uids()[::2] == before[::2], "a second pod was stopped"
    release.kubelet.unschedulable.clear()


def bad_option(release: Release) -> None:
    before = release.uids()
    history = json.loads(release.run(f"{line(PAGE, 'helm history')} --output json"))
    good = max(each["revision"] for each in history if each["status"] == "deployed")
    release.set("options.reads=wrong --wait=hookOnly")
    release.wait_for_log(PODS[2], "'wrong' is not one of")
    release.run(line(PAGE, "helm rollback").replace("REVISION", str(good)))
    assert release.uids()[:2] == before[:2], "the update has continued"


def replacement(release: Release) -> None:
    before = release.members()
    commands = block(PAGE, "kubectl delete pvc")
    release.run(commands + commands.replace(PODS[1], PODS[2]))
    assert len(set(before) & set(release.members())) == 1


def scaling(release: Release) -> None:
    release.set("replicas=4")
    assert len(release.members()) == 4
    release.run(f"kubectl exec {PODS[0]} -- typed-raft remove {release.members()[-1]}")
    release.set("replicas=3")
    release.run(f"kubectl delete pvc data-{PODS[3]}")


def larger_volumes(release: Release) -> None:
    before = release.uids()
    release.api.bind_claims()
    release.run(block(PAGE, "--cascade=orphan"))
    assert release.uids() == before, "a pod was stopped"


def restore_from_archive(release: Release) -> None:
    commands = block(PAGE, "maintenance=true").partition("\n\n")[2]
    restoring = f"{line(PAGE, 'tar -cC')}\nkubectl exec $pod -- typed-raft restore /tmp/store /data"
    with release.client.paused():
        release.wait_for_archive()
        release.maintain(commands.replace(line(PAGE, "$pod -- typed-raft restore"), restoring), "/archive/2")


def restore(release: Release) -> None:
    backup, commands = block(PAGE, "maintenance=true").split("\n\n")
    with release.client.paused():
        release.run(backup)
        saved = release.client.value
    release.client.check()
    with release.client.paused():
        release.maintain(commands, "/archive/3")
        release.client.value = saved


def recovery(release: Release) -> None:
    commands = block(PAGE, "maintenance=true").partition("\n\n")[2]
    loop = commands[commands.index("for pod") : commands.index("done") + len("done")]
    with release.client.paused():
        release.members()  # so that the survivor has the last write
        release.run("kubectl delete pvc data-typed-raft-{1,2} --wait=false; kubectl delete pod typed-raft-{1,2}")
        release.maintain(commands.replace(loop, line(PAGE, "-- typed-raft recover")), "/archive/4")


def restarts(release: Release) -> None:
    for number in range(3):
        release.run(f"kubectl delete pod {PODS[number]}")
        release.members(asked=(number + 1) % 3)
    with release.client.paused():
        release.wait_for_archive()


_STEPS: Final = (
    upgrade,
    upgrade_while_down,
    bad_option,
    replacement,
    scaling,
    larger_volumes,
    restore_from_archive,
    restore,
    recovery,
)
STEPS: Final = {each.__name__.replace("_", "-"): each for each in _STEPS}


def add_options(parser: Parser) -> None:
    parser.some_of("--steps", list(STEPS))


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("helm", "kubectl", "kube-apiserver", "kube-controller-manager", "etcd", "bash", "chroot")
    with machines(directory, HOSTS) as network:
        release = Release(directory, network)
        release.client.check()
        for step in (*(each for name, each in STEPS.items() if name in options.steps), restarts):
            step(release)
            if len(members := release.members()) != 3:
                yield f"The members after {step.__name__} are {members}."
            release.client.check()
            print(f"{step.__name__}: members {', '.join(members)}; counter at {release.client.value}.", flush=True)
