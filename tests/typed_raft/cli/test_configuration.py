"""Options from a TOML file and from `TYPED_RAFT_*` variables."""

import argparse
import io
from pathlib import Path

import pytest

from protocol.net.errors import ClusterError
from typed_raft.cli import proxy, start
from typed_raft.cli.configuration import (
    options_of,
    parse_client_arguments,
    parse_settings,
    unknown_variables,
    variable,
)
from typed_raft.cli.connecting import add_access
from typed_raft.cli.start_options import parser
from util.installation import child_environment

TEXT = '# Zürich\naddress = "db1:7001"\ncluster = "db1:7001,db2:7001"\nmemory = 500\nlearner = true\ntrail = "off"\n'
FLAGS = ["--address", "db1:7001", "--cluster", "db1:7001,db2:7001", "--memory", "500", "--learner", "--trail", "off"]
FILE = ["--config", "node.toml"]


@pytest.fixture(autouse=True)
def _in_scratch_directory(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)


def read(content: str | bytes, *flags: str) -> argparse.Namespace:
    Path("node.toml").write_bytes(content.encode() if isinstance(content, str) else content)
    return parse_settings(parser(), [*FILE, *flags])[0]


@pytest.mark.parametrize("name", sorted(options_of(parser()).keys() - {"config"}))
def test_every_option_means_the_same_as_a_flag_a_config_key_and_an_environment_variable(name, monkeypatch) -> None:
    action = options_of(parser())[name]
    samples = {"HOST:PORT": "db1:7001", "A,B": "db1:7001", "A,B,C": "db1:7001", "TIME": "10s"}
    if name == "metrics-hosts":
        samples["A,B"] = "console.example"
    text = "true" if action.nargs == 0 else action.choices[-1] if action.choices else samples.get(action.metavar, "7")
    flags = [*action.option_strings[-1:], *([] if action.nargs == 0 else [text])]
    expected = parser().parse_args([*FILE, *flags])
    assert expected != parser().parse_args(FILE)
    assert read(f'{name} = "{text}"') == expected
    monkeypatch.setenv(variable(name), text)
    assert read("") == expected


def test_flags_override_environment_variables_which_override_the_config_file(monkeypatch) -> None:
    monkeypatch.setenv("TYPED_RAFT_TRAIL", "full")
    monkeypatch.setenv("TYPED_RAFT_MEMORY", "")
    assert (read(TEXT).trail, read(TEXT).memory) == ("full", 500_000_000)
    assert read(TEXT, "--trail", "events").trail == "events", "also a flag that gives the default"
    assert read('directory = "a"', "--learner", "b").directory == Path("b")


def test_joining_overrides_the_cluster_of_a_source_with_lower_precedence(monkeypatch) -> None:
    def bootstrap(*flags: str) -> tuple[str, bool]:
        parsed = read('cluster = "db1:7001,db2:7001"\nauto-replace = true', *flags)
        return parsed.cluster, parsed.auto_replace

    assert bootstrap() == ("db1:7001,db2:7001", True)
    assert bootstrap("--join", "") == bootstrap(), "as from an unset shell variable"
    assert bootstrap("--join", "db2:7001") == bootstrap("--invitation", "text") == ("", False)
    monkeypatch.setenv("TYPED_RAFT_JOIN", "db2:7001")
    assert bootstrap() == ("", False)
    monkeypatch.setenv("TYPED_RAFT_CLUSTER", "db3:7001")
    assert bootstrap() == ("db3:7001", False), "`start` reports the conflict within one source"
    assert bootstrap("--join", "db2:7001") == ("", False)


@pytest.mark.parametrize(
    "content",
    [
        TEXT.encode("utf-8-sig"),
        TEXT.replace("\n", "\r\n"),
        TEXT.replace("\n", "\r"),
        TEXT.upper().replace("TRUE", '"TRUE"').replace("DB", "db"),
        TEXT.replace("500", '" 500 "').replace("true", '"yes"'),
        TEXT.replace('"db1:7001,db2:7001"', '["db1:7001", "db2:7001"]'),
    ],
)
def test_config_file_is_read_as_editors_save_it(content) -> None:
    assert read(content) == parser().parse_args([*FILE, *FLAGS])


def test_config_file_in_utf_16_is_refused_with_the_encoding_to_use(capfd) -> None:
    Path("node.toml").write_text(TEXT, "utf-16")
    assert start.main(FILE) == 2
    assert "node.toml:1: not valid UTF-8; save the file as UTF-8" in capfd.readouterr().err


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("adress = 1", "unknown option 'adress'. Did you mean address?"),
        ("address = 7001", "address: '7001' is not a valid address"),
        ('join = ["db1"]', "join: 'db1' is not a valid address"),
        ("address = db1:7001", 'write name = "text"'),
        ("address = “db1:7001”", "LEFT DOUBLE QUOTATION MARK"),
        ("memory = 1.5", "not a positive whole number"),
        ("memory = [1]", "not a list"),
        ('secure = "maybe"', "neither true nor false"),
        ("trail = false", "not one of off, events, full"),
        ('tls = "C:\\temp"', "single quotes"),
        ('tls = "C:\\keys"', "single quotes"),
        ("[node]", "is a section"),
        ('LOG_FORMAT = "text"', "already set at node.toml:1"),
        ('log-format = "text"', "set twice"),
        ("# \xfc".encode("latin-1"), "save the file as UTF-8"),
    ],
)
def test_config_error_names_file_line_and_cause(line, cause) -> None:
    with pytest.raises(ClusterError) as raised:
        read(b'log-format = "json"\r\n\r\n' + (line.encode() if isinstance(line, str) else line) + b"\r\n")
    assert str(raised.value).startswith("node.toml:3: ")
    assert cause in str(raised.value)


def test_config_paths_are_relative_to_the_config_file(tmp_path, monkeypatch) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc" / "node.toml").write_text('directory = "/data"\ntls = "keys"\n')
    monkeypatch.setenv("TYPED_RAFT_CONFIG", "etc/node.toml")
    parsed, _ = parse_settings(parser(), [])
    assert (parsed.directory, parsed.tls) == (Path("/data"), Path("etc/keys"))


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ('"bank.py"', "etc/bank.py"),
        ('["lib/bank.py:Bank", "shop.orders", "shop:Cart"]', "etc/lib/bank.py:Bank,shop.orders,shop:Cart"),
        ('"~/bank.py"', "/home/ann/bank.py"),
        ('"here.py"', "etc/here.py"),
    ],
)
def test_files_of_objects_are_relative_to_the_config_file(tmp_path, monkeypatch, value, expected) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "here.py").touch()
    (tmp_path / "etc" / "node.toml").write_text(f"objects = {value}\n")
    monkeypatch.setenv("HOME", "/home/ann")
    assert parse_settings(parser(), ["--config", "etc/node.toml"])[0].objects == expected


def test_a_conflict_between_options_names_where_each_was_set(monkeypatch, capfd) -> None:
    Path("node.toml").write_text('directory = "data"\ncluster = "db1:7001,db2:7001"\n')
    monkeypatch.setenv("TYPED_RAFT_SECURE", "true")
    assert start.main(FILE) == 2
    assert "(--cluster is set by node.toml:2; --secure is set by TYPED_RAFT_SECURE)" in capfd.readouterr().err


def test_kubernetes_environment_variables_are_ignored_and_misspelled_ones_reported(monkeypatch) -> None:
    for name in ("PORT", "SERVICE_HOST", "SERVICE_PORT_REDIS", "PORT_7001_TCP_ADDR", "METRICS_PORT", "ADRESS"):
        monkeypatch.setenv(f"TYPED_RAFT_{name}", "tcp://10.0.0.1:7001")
    assert read("") == parser().parse_args(FILE)
    assert list(unknown_variables(parser())) == [
        "Ignoring TYPED_RAFT_ADRESS: there is no such option. Did you mean TYPED_RAFT_ADDRESS?"
    ]
    assert "TYPED_RAFT_ADRESS" not in child_environment()


@pytest.mark.parametrize(
    ("arguments", "address", "tls"),
    [
        (["0003"], "db1:7001", "keys"),
        (["--tls", "c:1", "0003"], "db1:7001", "c:1"),
        (["db2:7001", "--tls", "other", "0003"], "db2:7001", "other"),
    ],
)
def test_administrative_commands_take_the_same_environment_variables_as_start(
    arguments, address, tls, monkeypatch
) -> None:
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", "db1:7001")
    monkeypatch.setenv("TYPED_RAFT_TLS", "keys")
    monkeypatch.setenv("TYPED_RAFT_PASSWORD_FILE", "secret")
    remove = argparse.ArgumentParser()
    remove.add_argument("address", metavar="HOST:PORT")
    remove.add_argument("node")
    add_access(remove)
    parsed = parse_client_arguments(remove, arguments)
    assert (parsed.address, parsed.node, parsed.tls, parsed.password_file) == (
        address,
        "0003",
        Path(tls),
        Path("secret"),
    )


@pytest.mark.parametrize(
    ("line", "error"),
    [
        (
            "election-timeout = 2",
            "not 2ms. A number without a unit is in milliseconds. "
            "(--election-timeout is set by line 2 of standard input)",
        ),
        ("heartbeat = 1", "in milliseconds. (--heartbeat is set by line 2 of standard input)"),
        (
            "script-time-limit = 5",
            "line 2 of standard input: script-time-limit: must be from 100ms to 30s, not 5ms. "
            "A number without a unit is in milliseconds.",
        ),
        ("heartbeat = 1s", "line 2 of standard input: invalid TOML"),
    ],
)
def test_an_invalid_duration_is_reported_with_its_unit_and_its_line_of_stdin(line, error, monkeypatch, capfd) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(f'directory = "data"\n{line}\n'.encode())))
    assert start.main(["--config", "-"]) == 2
    assert error in capfd.readouterr().err


def client_arguments(*words: str) -> argparse.Namespace:
    command = argparse.ArgumentParser()
    command.add_argument("address")
    add_access(command)
    return parse_client_arguments(command, ["db1:7001", *words])


def test_all_commands_read_quotes_and_a_tilde_in_variables_alike(monkeypatch, tmp_path) -> None:
    (tmp_path / "node.toml").write_text("memory = 5")
    values = {"user": '"zoë"', "password-file": "'~/password'", "tls": ' "tls" ', "config": '"~/node.toml"'}
    for name, value in values.items():
        monkeypatch.setenv(variable(name), value)
    monkeypatch.setenv("HOME", str(tmp_path))
    client, node = client_arguments(), parse_settings(parser(), [])[0]
    assert (client.user, client.password_file, client.tls) == ("zoë", tmp_path / "password", Path("tls"))
    assert (node.password_file, node.tls, node.memory) == (client.password_file, client.tls, 5_000_000)


def test_invalid_variable_of_a_client_is_named_unless_a_flag_overrides_it(monkeypatch, capsys) -> None:
    monkeypatch.setenv(variable("user"), "a\tb")
    assert client_arguments("--user", "ann").user == "ann"
    with pytest.raises(SystemExit):
        client_arguments()
    assert "TYPED_RAFT_USER: the value contains an invisible character" in capsys.readouterr().err


PROTECTIONS = ["password-file", "tls", "secure", "invitation", "invitation-file"]


@pytest.mark.parametrize("value", ['""', '" "'])
@pytest.mark.parametrize("name", PROTECTIONS)
def test_empty_protection_in_a_configuration_is_an_error(name, value) -> None:
    with pytest.raises(ClusterError, match=rf"node\.toml:1: {name} is empty"):
        read(f"{name} = {value}")


@pytest.mark.parametrize("value", ["", " ", '""'])
@pytest.mark.parametrize(
    ("options", "name"),
    [*((parser, each) for each in (*PROTECTIONS, "config")), (proxy.parser, "listen-tls"), (proxy.parser, "user")],
)
def test_empty_variable_of_a_protection_is_an_error_until_it_is_unset(options, name, value, monkeypatch) -> None:
    monkeypatch.setenv(variable(name), value)
    with pytest.raises(ClusterError, match=f"{variable(name)} is empty; give it a value, or unset it"):
        parse_settings(options(), [])
    monkeypatch.delenv(variable(name))
    assert parse_settings(options(), [])[1] == []


@pytest.mark.parametrize("name", ["tls", "user", "password-file"])
def test_empty_variable_of_a_client_is_an_error_unless_a_flag_overrides_it(name, monkeypatch, capsys) -> None:
    monkeypatch.setenv(variable(name), "")
    assert str(getattr(client_arguments(f"--{name}", "given"), name.replace("-", "_"))) == "given"
    with pytest.raises(SystemExit):
        client_arguments()
    assert f"{variable(name)} is empty" in capsys.readouterr().err


@pytest.mark.parametrize("name", ["config", "password-file", "tls", "listen-tls", "user"])
def test_empty_flag_of_a_protection_is_an_error(name, capsys) -> None:
    with pytest.raises(SystemExit):
        parse_settings(proxy.parser(), [f"--{name}="])
    assert f"--{name}: the value is empty" in capsys.readouterr().err
