"""Limits and peculiarities of the machine end in a clear message, or do not matter."""

import io
import json
import socket
import subprocess
import sys
from argparse import Namespace
from pathlib import Path

import pytest

from tests.layout import ROOT
from typed_raft.cli.proxy import _client_places
from typed_raft.command import main


@pytest.mark.processes
def test_node_with_too_few_file_descriptors_does_not_start(tmp_path) -> None:
    words = ["sh", "-c", 'ulimit -n 144; exec "$@"', "sh", sys.executable, "-m", "typed_raft", "start", tmp_path / "d"]
    ended = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, timeout=120, check=False)
    assert (ended.returncode, "`ulimit -n` to at least 224" in ended.stderr) == (2, True)


def test_activated_socket_is_recognized_through_a_link(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("run").mkdir()
    Path("link").symlink_to("run")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("run/s")
    activated = [Path("\0abstract"), tmp_path / "run/s"]
    assert _client_places(Namespace(listen=None, socket=Path("link/s")), activated) == activated
    assert _client_places(Namespace(listen=None, socket=Path("link/t")), activated) == [*activated, Path("link/t")]


@pytest.mark.parametrize(("content", "is_marked"), [(b"", False), (b"typed-raft backup 1\n", True)])
def test_only_an_empty_pipe_into_restore_leaves_no_mark(tmp_path, monkeypatch, content, is_marked) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(content)))
    assert (main(["restore", "-", str(tmp_path / "data")]), (tmp_path / "data").exists()) == (2, is_marked)


@pytest.mark.processes
@pytest.mark.parametrize("fault", ["expired", "no JSON", "no program"])
def test_failure_to_get_s3_credentials_is_a_temporary_error(tmp_path, monkeypatch, fault) -> None:
    pytest.importorskip("boto3")
    from typed_raft.archive.s3_requests import Requests  # noqa: PLC0415  # it needs boto3
    from typed_raft.archive.store import UnavailableError  # noqa: PLC0415

    def issue(text: str) -> None:
        (tmp_path / "agent").write_text(f"#!/bin/sh\necho '{text}'\n")
        (tmp_path / "agent").chmod(0o700)

    def keys(year: int) -> str:
        expiration = f"{year}-01-01T00:00:00Z"
        return json.dumps({"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "secret", "Expiration": expiration})

    def send() -> str:
        return requests.send("read", "name", lambda client: client.generate_presigned_url("list_buckets"))

    (tmp_path / "config").write_text(f"[default]\ncredential_process = {tmp_path / 'agent'}\n")
    for name in "ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "PROFILE":
        monkeypatch.delenv(f"AWS_{name}", raising=False)
    for name, value in ("CONFIG_FILE", tmp_path / "config"), ("SHARED_CREDENTIALS_FILE", tmp_path / "none"):
        monkeypatch.setenv(f"AWS_{name}", str(value))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")  # signing a URL sends nothing
    requests = Requests(str)
    if fault != "no program":
        issue(keys(2000) if fault == "expired" else "oops")
    with pytest.raises(UnavailableError, match="Cannot read name: cannot get credentials"):
        send()
    issue(keys(2999))
    assert "=id" in send()
