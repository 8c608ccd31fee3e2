"""The unchanged Dockerfile and Compose file, with podman and Docker Compose, through the procedures of the manual.

It builds the image on a stand-in for its base, which `tools/stand-in-base` makes. A single container must say how to
become reachable, and then serve through a published port. The Compose cluster must become healthy, and then go through
a kill, `down` and `up`, the loss of one volume, the return of that volume, the loss of two volumes with `recover`, and
a restore. A client writes new keys meanwhile, and every acknowledged one must be there after each step.

It needs root, podman with runc, netavark and aardvark-dns, buildah, iptables, and Compose 2 or newer as
`docker-compose`, which conda-forge has. All containers, images and networks are private to the run, and it has no
access to any other network.
"""

import json
import os
import re
import shutil
import subprocess
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path

import redis

from tests.harness.namespaces import NAMES, create_certificates
from tests.harness.nodes import ROOT, Endpoint, until
from tests.harness.programs import running
from tests.harness.runner import MissingError, Parser, require

IN_NAMESPACES = True
IMAGE = "localhost/typed-raft"
TIMEOUT_S = 180

CONTAINERS_CONF = """\
[containers]
default_ulimits = []
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
"""


def add_options(parser: Parser) -> None:
    parser.path("--base", "the root file system from tools/stand-in-base", str(ROOT / ".conda" / "stand-in-base"))


def call(*command: str | Path, cwd: Path = ROOT, timeout: float | None = None) -> str:
    """Run a program, and return all its output; raises RuntimeError if it fails."""
    done = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, cwd=cwd, timeout=timeout
    )
    if done.returncode:
        raise RuntimeError(f"{' '.join(map(str, command))} exited with {done.returncode}:\n{done.stdout[-3000:]}")
    return done.stdout


def isolate_podman(directory: Path) -> None:
    """Keep all state of podman in `directory` and in this mount namespace."""
    call("ip", "link", "set", "lo", "up")
    for place in filter(os.path.isdir, ("/run", "/dev/shm", "/var/lib/containers")):  # it is covered
        call("mount", "-t", "tmpfs", "tmpfs", place)
    (directory / "containers.conf").write_text(CONTAINERS_CONF)
    storage = f'[storage]\ndriver = "overlay"\nrunroot = "/run/storage"\ngraphroot = "{directory / "storage"}"\n'
    (directory / "storage.conf").write_text(storage)
    (directory / "docker").mkdir(exist_ok=True)
    (directory / "docker" / "config.json").write_text("{}")
    os.environ.update(
        CONTAINERS_CONF=str(directory / "containers.conf"),
        CONTAINERS_STORAGE_CONF=str(directory / "storage.conf"),
        DOCKER_HOST="unix:///run/podman.sock",
        DOCKER_CONFIG=str(directory / "docker"),
    )


def build_image(base: Path) -> None:
    (name,) = set(re.findall(r"^FROM (\S+)", (ROOT / "deploy" / "Dockerfile").read_text(), re.MULTILINE))
    container = call("buildah", "from", "scratch").split()[-1]
    call("cp", "--archive", f"{base}/.", call("buildah", "mount", container).split()[-1])
    call("buildah", "config", "--env", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", container)
    call("buildah", "commit", "--quiet", "--rm", container, name)
    files = ("--ignorefile", "deploy/Dockerfile.dockerignore", "--file", "deploy/Dockerfile")
    call("buildah", "build", "--pull-never", "--isolation", "chroot", *files, "--tag", IMAGE, ".")
    call("podman", "tag", IMAGE, *(f"typed-raft-{each}" for each in NAMES))  # the names that Compose would build


def wait_for_log(container: str, pattern: str) -> re.Match[str]:
    def find() -> re.Match[str] | None:
        time.sleep(0.5)
        return re.search(pattern, call("podman", "logs", container))

    return until(find, f"{container} has not logged {pattern!r}", TIMEOUT_S)


def wait_for_health(container: str, step: str) -> None:
    """Run the container's health check until it passes; podman does not schedule it without systemd."""

    def is_healthy() -> bool:
        time.sleep(0.5)
        return not subprocess.run(command, capture_output=True, check=False).returncode

    command = ("podman", "healthcheck", "run", container)
    call("podman", "container", "inspect", container)  # fails at once if Compose has not created it
    try:
        until(is_healthy, f"{container} is not healthy {step}", TIMEOUT_S)
    except TimeoutError as error:
        state = call("podman", "inspect", "--format", "{{.State.Status}}, {{json .State.Health}}", container)
        raise TimeoutError(f"{error} Its state and the output of its last checks: {state.strip()}") from None


def check_single_container(directory: Path) -> Iterator[str]:
    """Follow the advice that a container without options logs."""
    publish = ("podman", "run", "--detach", "--name", "single", "--publish", "7001:7001", IMAGE)
    call(*publish)
    advice = wait_for_log("single", r"after the image's name: (.*)")[1]
    call("podman", "rm", "--force", "--volumes", "single")
    call(*publish, *advice.split())
    wait_for_log("single", "became leader")
    (directory / "authority.pem").write_text(call("podman", "exec", "single", "cat", "/data/secure/authority.pem"))
    password = call("podman", "exec", "single", "cat", "/data/secure/password").strip()
    tls = {"ssl": True, "ssl_ca_certs": str(directory / "authority.pem")}
    with Endpoint(port=7001, access={**tls, "password": password}).connect() as client:
        client.set("greeting", "hello")
    with suppress(redis.AuthenticationError), Endpoint(port=7001, access=tls).connect() as client:
        yield f"A client without the password has read {client.get('greeting')!r}."
    call("podman", "rm", "--force", "--volumes", "single")
    print(f"A single container serves through its published port with `{advice}`.", flush=True)


class Project:
    """A copy of the Compose file with the nodes' certificates beside it, and a client of its containers."""

    def __init__(self, directory: Path) -> None:
        self.folder = create_certificates(directory / "deploy")
        shutil.copy(ROOT / "deploy" / "compose.yaml", self.folder)
        call("chown", "-R", "10001", *NAMES, cwd=self.folder)
        self._access = {
            "password": (self.folder / "password").read_text().strip(),
            "ssl": True,
            "ssl_ca_certs": str(self.folder / "authority.pem"),
            "ssl_check_hostname": False,  # the names resolve only inside the containers
        }
        self._endpoints: list[Endpoint] = []
        self.acknowledged: list[str] = []
        self.is_over = False

    def compose(self, *arguments: str) -> str:
        return call("docker-compose", *arguments, cwd=self.folder, timeout=TIMEOUT_S)

    def shell(self, line: str) -> None:
        """Run a line of the manual."""
        assert line in (ROOT / "deploy" / "README.md").read_text(), f"the manual lacks: {line}"
        call("sh", "-ec", line.replace("docker compose", "docker-compose"), cwd=self.folder, timeout=TIMEOUT_S)

    def up(self) -> None:
        self.compose("up", "--detach", "--no-build", "--pull", "never")

    def empty(self, number: int) -> None:
        self.compose("rm", "--stop", "--force", f"db{number}")
        call("podman", "volume", "rm", f"typed-raft_data{number}")

    def volume(self, number: int) -> Path:
        return Path(json.loads(call("podman", "volume", "inspect", f"typed-raft_data{number}"))[0]["Mountpoint"])

    def write(self) -> None:
        for number in count():
            if self.is_over:
                return
            time.sleep(0.05)
            with suppress(redis.RedisError, IndexError), self._endpoints[number % 3].connect(timeout_s=2) as client:
                client.set(f"key{number}", f"key{number}")
                self.acknowledged.append(f"key{number}")

    def voters(self) -> list[str]:
        """Return the IDs of all members once they are three voters, else nothing."""
        with suppress(redis.RedisError), self._endpoints[0].connect() as client:
            members = json.loads(client.execute_command("RAFT", "MEMBERS"))["members"]
            if [each["standing"] for each in members] == ["voter"] * 3:
                return [each["node"] for each in members]
        return []

    def check(self, step: str) -> Iterator[str]:
        """Wait for three healthy voters that accept writes, and read every acknowledged key through each."""
        for name in NAMES:
            wait_for_health(f"typed-raft-{name}-1", step)
        found = json.loads(call("podman", "inspect", *(f"typed-raft-{name}-1" for name in NAMES)))
        networks = [each["NetworkSettings"]["Networks"]["typed-raft_default"] for each in found]
        self._endpoints = [Endpoint(host=each["IPAddress"], port=7001, access=self._access) for each in networks]
        voters, before = until(self.voters, f"there are no three voters {step}", TIMEOUT_S), len(self.acknowledged)
        until(lambda: len(self.acknowledged) > before + 30, f"writes fail {step}", TIMEOUT_S)
        keys = list(self.acknowledged)
        for endpoint in self._endpoints:
            with endpoint.connect() as client:
                if lost := [key for key, value in zip(keys, client.mget(keys), strict=True) if value != key]:
                    yield f"{len(lost)} acknowledged writes are missing {step}, such as {lost[0]}."
        print(f"Healthy {step}: voters {', '.join(voters)}; {len(keys)} acknowledged writes read.", flush=True)

    def pause_writes(self) -> None:
        self._endpoints = []
        time.sleep(3)  # longer than the writer's timeout


def check_compose(project: Project, directory: Path) -> Iterator[str]:
    project.up()
    yield from project.check("after `up`")
    project.shell("docker compose exec -T db1 typed-raft status")

    os.kill(int(call("podman", "inspect", "--format", "{{.State.Pid}}", "typed-raft-db1-1")), 9)
    wait_for_log("typed-raft-db1-1", "restart of node")
    yield from project.check("after a kill")

    project.compose("down")
    project.up()
    yield from project.check("after `down` and `up`")

    project.compose("stop", "db2")
    call("cp", "--archive", project.volume(2), directory / "old")
    project.empty(2)
    project.up()
    wait_for_log("typed-raft-db2-1", "in place of node")
    project.shell("docker compose exec -T db1 typed-raft status --wait")
    yield from project.check("after the loss of a volume")

    project.compose("stop", "db2")
    call("find", project.volume(2), "-mindepth", "1", "-delete")
    call("cp", "--archive", f"{directory / 'old'}/.", project.volume(2))
    project.compose("start", "db2")
    wait_for_log("typed-raft-db2-1", "was removed from the cluster")
    project.empty(2)
    project.up()
    yield from project.check("after the old volume was refused")

    project.pause_writes()  # or the survivor could lack the last write
    project.empty(2)
    project.empty(3)
    project.up()
    for name in NAMES[1:]:
        wait_for_log(f"typed-raft-{name}-1", "no quorum.*typed-raft recover")
    project.shell("docker compose stop db1")
    project.shell("docker compose run --rm -T db1 recover /data --yes")
    project.shell("docker compose start db1")
    yield from project.check("after the loss of two volumes and `recover`")

    project.pause_writes()
    project.shell("docker compose exec -T db2 typed-raft backup - > monday.backup")
    project.shell("docker compose down --volumes")
    project.shell("for node in db1 db2 db3; do docker compose run --rm -T $node restore - /data < monday.backup; done")
    project.up()
    yield from project.check("after a restore")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("podman", "buildah", "runc", "iptables", "docker-compose")
    if (version := call("docker-compose", "version", "--short").strip()).startswith("1."):
        raise MissingError(f"Compose 2 or newer as docker-compose (the one on the PATH is {version})")
    if not (options.base / "srv" / "wheels").is_dir():
        raise MissingError(f"{options.base}, which tools/stand-in-base makes")
    isolate_podman(directory)
    build_image(options.base)
    print("The image is built.", flush=True)
    project = Project(directory)
    writer = threading.Thread(target=project.write)
    service = ("podman", "system", "service", "--time", "0", os.environ["DOCKER_HOST"])
    with running(service, directory / "podman.log", directory):
        writer.start()
        try:
            yield from check_single_container(directory)
            yield from check_compose(project, directory)
        finally:
            project.is_over = True
            writer.join()
            for container in call("podman", "ps", "--all", "--format", "{{.Names}}").split():
                (directory / f"{container}.log").write_text(call("podman", "logs", container))
            with suppress(RuntimeError):  # it frees the cgroups; all else ends with the namespaces
                call("podman", "rm", "--all", "--force", "--time", "0")
