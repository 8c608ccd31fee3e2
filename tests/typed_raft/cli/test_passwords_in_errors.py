"""No error shows the password of a URL, wherever the URL is given."""

import shlex
from typing import NamedTuple

import pytest

import typed_raft
import typed_raft.asyncio
from typed_raft.cli.configuration import variable
from typed_raft.command import main
from typed_raft.launcher.ports import reserved_ports
from util.secret_values import without_url_passwords

URLS = (
    "redis://:s3cr3t@{node}/0",
    "REDISS://ann:s3cr3t@{node}",
    "redis://s3cr3t@{node}",
    "redis://:s3cr3t,s3cr3t/s3cr3t@s3cr3t@{node}",
    "redis://{node}?password=s3cr3t",
    "s3://ann:s3cr3t@bucket/archive",
)
OTHER_ADDRESSES = (
    "ann:s3cr3t,s3cr3t@{node}",
    "s3cr3t@{node}",
    "{node},password=s3cr3t",
    "{node},ann:s3cr3t s3cr3t@{node}",
)
START, PROXY = "start data --address {node}", "proxy {node} --listen {other}"
ADDRESS_PLACES = (
    *(f"{name} URL" for name in ("status", "scrub", "members", "invite", "upgrade", "archivers")),
    *(f"{name} URL word" for name in ("watch", "backup", "archive", "export", "remove", "promote", "transfer")),
    *(f"{START} --{name} URL" for name in ("address", "listen", "cluster", "join", "metrics")),
    *(f"{PROXY} --{name} URL" for name in ("listen", "metrics")),
    "proxy URL --listen {other}",
    "status URL --wait",
)
OTHER_PLACES = (
    *("URL", "catalog URL", "verify URL", "restore URL data", "recover URL", "audit URL", "import URL {node}"),
    *(f"{name} {{node}} URL" for name in ("status", "backup", "archive", "export", "remove")),
    *(f"status {{node}} --{name} URL" for name in ("tls", "password-file", "timeout", "url")),
    *(f"{PROXY} --{name} URL" for name in ("tls", "password-file", "config", "log-format")),
    *(f"{START} --{name} URL" for name in ("tls", "password-file", "config", "invitation")),
    "watch {node} word --tls URL",
    "invite {node} --tls URL",
    "members {node} --tls URL",
)


@pytest.fixture
def places(tmp_path, monkeypatch):
    """Two addresses at which nothing listens."""
    monkeypatch.chdir(tmp_path)
    with reserved_ports(2) as ports:
        yield {name: f"127.0.0.1:{port}" for name, port in zip(("node", "other"), ports, strict=True)}


def error_of(words, capfd):
    try:
        code = main(words)
    except SystemExit as end:
        code = end.code
    output = "".join(capfd.readouterr())
    assert code
    assert output
    return output


@pytest.mark.parametrize("line", ADDRESS_PLACES + OTHER_PLACES)
def test_command_does_not_show_the_password_of_a_url(line, places, capfd):
    for url in URLS + (OTHER_ADDRESSES if line in ADDRESS_PLACES else ()):
        words = [each.replace("URL", url).format(**places) for each in shlex.split(line)]
        assert "s3cr3t" not in error_of(words, capfd), words


@pytest.mark.parametrize("command", ["status {node}", START, PROXY])
@pytest.mark.parametrize("option", ["-a s3cr3t", "--pass s3cr3t", "--password s3cr3t", "--password=s3cr3t"])
def test_command_does_not_show_a_password_that_is_given_as_an_option(command, option, places, capfd):
    error = error_of(f"{command} {option}".format(**places).split(), capfd)
    assert ("s3cr3t" in error, "use --password-file FILE" in error) == (False, True)


def test_advice_about_the_url_of_a_source_is_not_masked(places, capfd):
    assert "[USER]:PASSWORD@" in error_of(["import", "redis://db1/zero", places["node"]], capfd)


@pytest.mark.parametrize("url", URLS + OTHER_ADDRESSES)
def test_command_does_not_show_the_password_in_a_variable_or_a_configuration_file(
    url, places, capfd, monkeypatch, tmp_path
):
    (tmp_path / "proxy.toml").write_text(f"nodes = ['{url.format(**places)}']")
    assert "s3cr3t" not in error_of(["proxy", "--config", "proxy.toml", "--listen", places["other"]], capfd)
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", url.format(**places))
    assert "s3cr3t" not in error_of(["status"], capfd)


@pytest.mark.parametrize("command", ["status {node}", "status {node} --timeout", START, PROXY, f"{PROXY} --log-format"])
def test_command_does_not_show_the_password_in_a_stray_argument(command, places, capfd):
    for login in ("ann:s3cr3t@db1", *OTHER_ADDRESSES):
        assert "s3cr3t" not in error_of([each.format(**places) for each in (*command.split(), login)], capfd), login


@pytest.mark.parametrize(
    ("command", "option"),
    [
        *((START, name) for name in ("tls", "password-file", "config", "invitation-file", "objects", "memory")),
        *((PROXY, name) for name in ("tls", "listen-tls", "password-file", "config", "timeout")),
        *(("status {node}", name) for name in ("tls", "password-file")),
        ("start --address {node}", "directory"),
        ("archive {node}", "archive"),
    ],
)
def test_command_does_not_show_the_password_in_a_setting_that_takes_no_address(
    command, option, places, capfd, tmp_path
):
    words = command.format(**places).split()
    for url in (each.format(**places) for each in (*URLS, "ann:s3cr3t@{node}")):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv(variable(option), url)
            assert "s3cr3t" not in error_of(words, capfd), url
        if words[0] != "status":
            (tmp_path / "options.toml").write_text(f"{option} = '{url}'")
            assert "s3cr3t" not in error_of([*words, "--config", "options.toml"], capfd), url


@pytest.mark.parametrize("endpoint", ["http://ann:s3cr3t@{node}", "http://ann:s3cr3t@no_host!", "ann:s3cr3t@{node}"])
def test_command_does_not_show_the_password_of_an_s3_endpoint(endpoint, places, capfd, monkeypatch):
    pytest.importorskip("boto3")
    monkeypatch.setattr("typed_raft.archive.s3_requests.ATTEMPTS", 1)
    monkeypatch.setenv("AWS_ENDPOINT_URL", endpoint.format(**places))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "test")
    assert "s3cr3t" not in error_of(["catalog", "s3://bucket/archive"], capfd)


@pytest.mark.parametrize("module", [typed_raft, typed_raft.asyncio])
@pytest.mark.parametrize("url", URLS + OTHER_ADDRESSES)
def test_connect_refuses_a_url_without_quoting_it(module, url):
    url = url.format(node="db1:7001")
    for addresses in (url, [url], iter(url.split(",")), [(url, 7001)], [url.encode()]):
        with pytest.raises(ValueError, match="not a URL") as raised:
            module.connect(addresses)
        assert "s3cr3t" not in str(raised.value)


def test_connect_does_not_mistake_a_named_tuple_for_a_connection_string():
    address = NamedTuple("Address", [("host", str), ("port", int)])("127.0.0.1", 7001)
    with typed_raft.connect([address]) as store:
        assert store.get_connection_kwargs()["port"] == 7001


@pytest.mark.parametrize("text", ["s3://bucket/ann@example.com", "No file /home/ann@work/a:b.", "http://db1:9001/"])
def test_message_without_a_password_is_unchanged(text):
    assert without_url_passwords(text) == text
