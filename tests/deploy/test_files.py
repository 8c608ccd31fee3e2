"""The deployment files follow the manuals of their tools, and our sizing rule."""

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from protocol.net.address import HostPort
from protocol.net.bind import listen
from tests.deploy.pods import pod_of
from tests.harness.namespaces import namespaces_available
from tests.harness.pods import variables_of
from typed_raft.cli import archive, proxy, start_options
from typed_raft.cli.configuration import parse_settings, unknown_variables
from util.exit_codes import MUST_NOT_RUN, REFUSED

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"


def container() -> dict:
    return pod_of(yaml.safe_load_all((DEPLOY / "kubernetes.yaml").read_text()), "typed-raft")["containers"][0]


def pod_environment() -> dict[str, str]:
    return variables_of(container(), "typed-raft-1", "shop")


def test_kubernetes_pods_advertise_names_that_resolve_in_other_namespaces() -> None:
    names = [f"typed-raft-{number}.typed-raft-peers.shop.svc:7001" for number in range(3)]
    variables = pod_environment()
    assert (variables["TYPED_RAFT_CLUSTER"].split(","), variables["TYPED_RAFT_ADDRESS"]) == (names, names[1])


@pytest.mark.processes
def test_probes_and_the_health_command_reach_the_metrics_address_of_the_manifest() -> None:
    host = HostPort.parse(pod_environment()["TYPED_RAFT_METRICS"]).host
    with listen(HostPort(host=host, port=0)) as listener:
        port = listener.getsockname()[1]
        listener.settimeout(60)
        for asked in ("127.0.0.1", "[::1]", host):
            command = (sys.executable, "-IS", DEPLOY / "typed-raft-ready")
            with subprocess.Popen(command, env={"TYPED_RAFT_METRICS": f"{asked}:{port}"}) as probe:
                with listener.accept()[0] as connection:
                    assert connection.recv(1024).startswith(b"GET /readyz ")
                    connection.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
                assert probe.wait() == 0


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
    assert (list(unknown_variables(proxy.parser())), parsed.metrics) == ([], "*:9102")
    assert 2.5 * parsed.buffers + 100e6 <= int(sidecar["resources"]["limits"]["memory"].removesuffix("Mi")) * 2**20


def unit(name: str) -> list[tuple[str, str]]:
    return re.findall(r"^(\w+)=(.*)", (DEPLOY / name).read_text().replace("\\\n", ""), re.MULTILINE)


def test_proxy_unit_reads_only_public_files_and_those_that_systemd_passes_to_it(tmp_path) -> None:
    """Its dynamic user cannot read /etc/typed-raft."""
    lines = unit("typed-raft-proxy.service")
    passed = {tmp_path / value.partition(":")[0] for name, value in lines if name == "LoadCredential"}
    shutil.copy(DEPLOY / "proxy.toml", tmp_path)
    command = shlex.split(dict(lines)["ExecStart"].replace("${CREDENTIALS_DIRECTORY}", str(tmp_path)))
    parsed, _ = parse_settings(proxy.parser(), command[2:])
    assert {Path(each) for each in (parsed.config, parsed.password_file) if each} == passed
    assert parsed.tls.parent == Path("/etc/ssl"), "a copy would miss a rotation of the CA"


@pytest.mark.parametrize("name", ["typed-raft.service", "typed-raft-archive.service"])
def test_unit_with_a_disk_is_restarted_after_any_number_of_failed_starts(name) -> None:
    settings = dict(unit(name))
    assert settings["Restart"] in {"on-failure", "always"}
    assert settings["StartLimitIntervalSec"] == "0"
    assert str(REFUSED) not in settings.get("RestartPreventExitStatus", "").split()


def test_node_unit_outlives_a_killed_child_and_fails_if_the_node_must_not_run() -> None:
    settings = dict(unit("typed-raft.service"))
    assert (settings["OOMPolicy"], settings["RestartPreventExitStatus"]) == ("continue", str(MUST_NOT_RUN))
    assert settings["Restart"] == "always", "a running node that is removed exits with 0"


@pytest.mark.parametrize("name", ["typed-raft-proxy.service", "typed-raft-archive.service"])
def test_client_unit_stops_before_the_node_and_has_all_of_its_sandbox(name) -> None:
    assert "typed-raft.service" in dict(unit(name))["After"].split()
    node = unit("typed-raft.service")
    assert set(node[node.index(("NoNewPrivileges", "yes")) :]) <= set(unit(name))


@pytest.mark.parametrize("name", ["typed-raft.service", "typed-raft-archive.service"])
def test_unit_with_a_disk_can_keep_its_files_outside_the_folders_of_the_system(name) -> None:
    """With `PrivateTmp=`, a write to /var/tmp succeeds, and systemd deletes it when the unit stops."""
    settings = dict(unit(name))
    assert settings["ProtectSystem"] == "full"
    assert settings.keys().isdisjoint({"PrivateTmp", "ProtectHome", "DynamicUser", "TemporaryFileSystem"})


def test_node_and_archiver_accept_the_options_of_their_units() -> None:
    node, archiver = (dict(unit(each))["ExecStart"] for each in ("typed-raft.service", "typed-raft-archive.service"))
    parsed, _ = parse_settings(start_options.parser(), shlex.split(node.replace("/etc/typed-raft", str(DEPLOY)))[2:])
    assert (parsed.cluster, parsed.auto_replace) == ("db1:7001,db2:7001,db3:7001", True)
    parsed, _ = parse_settings(archive._parser(), shlex.split(archiver.replace("/etc/typed-raft", str(DEPLOY)))[2:])
    assert (parsed.archive, parsed.tls) == ("/var/lib/typed-raft-archive", DEPLOY / "authority.pem")


@pytest.mark.processes
@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd-analyze")
def test_systemd_accepts_the_units(tmp_path) -> None:
    for each in (*DEPLOY.glob("*.service"), *DEPLOY.glob("*.socket")):
        (tmp_path / each.name).write_text(each.read_text().replace("/usr/local/bin/typed-raft", sys.executable))
    done = subprocess.run(("systemd-analyze", "verify", *tmp_path.iterdir()), capture_output=True, check=False)
    assert (done.returncode, b"typed-raft" in done.stderr) == (0, False), done.stderr


def test_container_image_installs_only_packages_of_the_lock_file() -> None:
    download, install = re.findall(r"pip (.*)", (DEPLOY / "Dockerfile").read_text())
    assert re.match(r"download .*--requirement /source/requirements.lock --dest /wheels", download)
    assert re.match(r"install .*--no-index --find-links /wheels", install)


def test_container_image_uses_a_python_that_the_workflow_tests() -> None:
    (version,) = set(re.findall(r"^FROM python:([\d.]+)-", (DEPLOY / "Dockerfile").read_text(), re.MULTILINE))
    assert version in (DEPLOY.parent / ".python-version").read_text().split()
    assert f".conda/python-{version}}}" in (DEPLOY.parent / "tools" / "stand-in-base").read_text()


@pytest.mark.processes
def test_haproxy_starts_with_an_unknown_name_and_follows_changes_of_dns(tmp_path) -> None:
    if not (shutil.which("haproxy") and namespaces_available()):
        pytest.skip("needs haproxy, and permission to create network namespaces")
    script = Path(__file__).with_name("haproxy_with_dns.py")
    private = ("unshare", "--map-root-user", "--net", "--mount")
    command = (*private, sys.executable, script, DEPLOY / "haproxy.cfg", tmp_path)
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
