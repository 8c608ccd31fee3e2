"""The S3 store against scripted replies, for what a local server does not do. No request is sent."""

import io
import sys
from unittest.mock import Mock

import boto3
import pytest
from botocore.awsrequest import AWSResponse
from botocore.exceptions import NoCredentialsError
from urllib3 import HTTPResponse

from server.backup.format import BackupError
from tests.harness.s3_server import use_endpoint
from typed_raft.archive.locations import store_at
from typed_raft.archive.store import NameTakenError, UnavailableError
from typed_raft.command import main

OK = (200, {}, b"")
ABSENT = (404, {}, b"")


def error(status: int, code: str):
    return status, {}, f"<Error><Code>{code}</Code><Message>Some text.</Message></Error>".encode()


@pytest.fixture(autouse=True)
def server(monkeypatch):
    """Records `requests`, and answers them from `replies`."""
    server, session = Mock(requests=[], replies=[]), boto3.Session

    def reply(request, **_):
        server.requests.append(request)
        status, headers, body = server.replies.pop(0)
        headers = {"content-length": str(len(body)), "etag": '"tag"'} | headers
        raw = HTTPResponse(io.BytesIO(body), headers, preload_content=False)
        return AWSResponse(request.url, status, headers, raw)

    def scripted_session():
        made = session()
        made.events.register("before-send", reply)
        return made

    use_endpoint(monkeypatch, 1)
    monkeypatch.setattr(boto3, "Session", scripted_session)
    monkeypatch.setattr("typed_raft.archive.s3_requests.BACKOFF_S", 0)
    return server


def put(store) -> None:
    with store.create("file", "the data") as write:
        write(b"data")


def test_throttled_s3_write_is_repeated_with_its_condition_and_checksum(server) -> None:
    server.replies = [ABSENT, error(503, "SlowDown"), error(500, "InternalError"), OK]
    put(store_at("s3://bucket/prefix"))
    assert [(each.url, each.headers["If-None-Match"], each.headers["Content-MD5"]) for each in server.requests[1:]] == [
        ("http://127.0.0.1:1/bucket/prefix/file", b"*", b"jXd/OF09/siBXSD3SWAm3A==")
    ] * 3


def test_s3_write_conflict_is_temporary_and_a_failed_condition_is_a_taken_name(server) -> None:
    server.replies = [ABSENT, error(409, "ConditionalRequestConflict"), OK, ABSENT, error(412, "PreconditionFailed")]
    put(store_at("s3://bucket"))
    with pytest.raises(NameTakenError):
        put(store_at("s3://bucket"))


@pytest.mark.parametrize("status", [401, 403, 405, 501])
def test_s3_server_that_allows_only_uploads_gets_a_conditional_one(server, status) -> None:
    server.replies = [(status, {}, b""), OK]
    put(store_at("s3://bucket"))
    assert (server.requests[-1].method, server.requests[-1].headers["If-None-Match"]) == ("PUT", b"*")


def test_s3_server_without_conditional_writes_is_asked_before_each_write(server) -> None:
    store = store_at("s3://bucket")
    server.replies = [ABSENT, error(501, "NotImplemented"), ABSENT, OK, OK]
    put(store)
    with pytest.raises(NameTakenError):
        put(store)
    assert [each.method for each in server.requests] == ["HEAD", "PUT", "HEAD", "PUT", "HEAD"]
    assert "If-None-Match" not in server.requests[3].headers


def test_directory_bucket_gets_conditional_writes_without_content_md5(server, monkeypatch) -> None:
    session = (
        b"<Result><Credentials><AccessKeyId>dummy</AccessKeyId><SecretAccessKey>dummy</SecretAccessKey>"
        b"<SessionToken>dummy</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></Result>"
    )
    result = (200, {}, b"<Result><UploadId>1</UploadId><ETag>1</ETag></Result>")
    server.replies = [(200, {}, session), ABSENT, OK, ABSENT, result, (200, {}, session), OK, OK, result]
    put(store := store_at("s3://bucket--use1-az4--x-s3"))
    monkeypatch.setattr("typed_raft.archive.s3_store.PART_BYTES", 2)
    put(store)
    assert [each.headers.get("Content-MD5") for each in server.requests if each.method == "PUT"] == [None] * 3
    assert [each.method for each in server.requests if "If-None-Match" in each.headers] == ["PUT", "POST"]


def listing(*keys: str):
    item = "<Contents><Key>{}</Key><Size>9</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
    items = "".join(map(item.format, keys))
    return 200, {}, f"<ListBucketResult><IsTruncated>false</IsTruncated>{items}</ListBucketResult>".encode()


@pytest.mark.parametrize(
    ("replies", "names"),
    [
        ([listing("a//b/file")], ["file"]),
        ([listing(), listing("a/b/file"), ABSENT, ABSENT], []),
        ([listing(), error(403, "AccessDenied"), error(403, "AccessDenied")], []),
        ([listing(), listing("a/b/file"), OK], ["file"]),
        ([listing("a/b/file"), listing("a/b/file"), OK], ["file"]),
    ],
    ids=["kept", "another archive", "other prefix denied", "merged", "merged in the listing too"],
)
def test_double_slash_is_kept_unless_the_server_merges_it(server, replies, names) -> None:
    server.replies = [*replies]
    assert [each.name for each in store_at("s3://bucket/a//b").files()] == names
    assert not server.replies


def test_expired_s3_credentials_are_read_again(server, monkeypatch) -> None:
    store = store_at("s3://bucket")
    server.replies = [error(400, "ExpiredToken")] * 4
    with pytest.raises(UnavailableError, match=r"Cannot write s3://bucket/file: Some text \(ExpiredToken\)\."):
        put(store)
    server.replies = [ABSENT, OK]
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "renewed-dummy")
    put(store)
    assert b"Credential=renewed-dummy/" in server.requests[-1].headers["Authorization"]


def test_broken_s3_download_continues_at_its_offset(server, monkeypatch) -> None:
    monkeypatch.setattr("typed_raft.archive.s3_store.START_BYTES", 4)
    server.replies = [
        (206, {"content-range": "bytes 0-9/10", "content-length": "10"}, b"0123"),
        (206, {"content-range": "bytes 4-9/10"}, b"456789"),
    ]
    with store_at("s3://bucket").open("file") as file:
        assert file.read(4) + file.read(100) == b"0123456789"
    assert server.requests[1].headers["Range"] == b"bytes=4-"


def test_unavailable_s3_server_is_not_reported_as_a_damaged_archive(server, capsys) -> None:
    listing = (
        b"<ListBucketResult><IsTruncated>false</IsTruncated>"
        b"<Contents><Key>base-0000000001.backup</Key><Size>9</Size>"
        b"<LastModified>2026-01-01T00:00:00Z</LastModified></Contents></ListBucketResult>"
    )
    server.replies = [(200, {}, listing), *[error(503, "SlowDown")] * 4]
    assert main(["verify", "s3://bucket"]) == 2
    assert capsys.readouterr().err == "Cannot read s3://bucket/base-0000000001.backup: Some text (SlowDown).\n"


def test_missing_s3_credentials_are_explained(monkeypatch, capsys) -> None:
    session = Mock()
    session.client().list_objects_v2.side_effect = NoCredentialsError()
    monkeypatch.setattr(boto3, "Session", lambda: session)
    assert main(["catalog", "s3://bucket/store"]) == 2
    assert "no credentials were found; set AWS_ACCESS_KEY_ID" in capsys.readouterr().err


def test_s3_url_without_boto3_names_the_package(monkeypatch) -> None:
    monkeypatch.setitem(sys.modules, "boto3", None)
    for name in ("s3_store", "s3_requests"):
        monkeypatch.delitem(sys.modules, f"typed_raft.archive.{name}", raising=False)
    with pytest.raises(BackupError, match=r"pip install boto3$"):
        store_at("s3://bucket")


@pytest.mark.parametrize(
    ("url", "text"),
    [
        ("gs://bucket/store", "gs:// is not supported"),
        ("s3:///store", "must be like s3://BUCKET/PREFIX"),
        ("s3://key:hidden@bucket/store", "must be like s3://BUCKET/PREFIX"),
        ("s3:/bucket/store", "must be like s3://BUCKET/PREFIX"),
    ],
)
def test_malformed_url_is_refused_and_creates_no_directory(url, text, tmp_path, monkeypatch, capfd) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["archive", "127.0.0.1:1", url]) == 2
    said = capfd.readouterr().err
    assert (text in said, "hidden" in said, list(tmp_path.iterdir())) == (True, False, [])
