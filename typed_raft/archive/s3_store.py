"""The `FileStore` of a prefix in an S3 bucket. boto3 finds the credentials and the endpoint, as the AWS CLI does."""

import base64
import hashlib
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import TYPE_CHECKING, Final, TypedDict
from urllib.parse import urlsplit

import boto3
from botocore.config import Config
from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ConnectTimeoutError,
    EndpointConnectionError,
    NoCredentialsError,
)
from botocore.response import StreamingBody
from urllib3.exceptions import HTTPError

from server.backup.format import BackupError
from typed_raft.archive.store import DeniedError, File, MissingFileError, NameTakenError, UnavailableError, Write

if TYPE_CHECKING:
    from types_boto3_s3 import S3Client
    from types_boto3_s3.type_defs import CompletedPartTypeDef

PART_BYTES: Final = 8 * 1024 * 1024
"""Size of the parts of a large file. S3 requires at least 5 MiB and allows 10,000 parts, so files can have 83 GB."""

START_BYTES: Final = 16 * 1024
"""Bytes that are requested when only the start of a file is needed."""

PAGE_FILES: Final = 1000
"""Number of files in each page of a listing, which is S3's maximum."""

CONNECTIONS: Final = 20

ATTEMPTS: Final = 4
"""Attempts per request. boto3 repeats it with exponential backoff after throttling, server and network errors."""

_EXPIRED: Final = frozenset({"ExpiredToken", "TokenRefreshRequired", "InvalidToken", "InvalidAccessKeyId"})
_LIBRARY_ERRORS: Final = (BotoCoreError, ClientError, HTTPError)


class _Key(TypedDict):
    Bucket: str
    Key: str


class _Condition(TypedDict, total=False):
    IfNoneMatch: str


class S3Store:
    """The objects directly below `prefix`, which has no slash at either end, and may be empty."""

    is_remote: Final = True

    def __init__(self, bucket: str, prefix: str) -> None:
        self._bucket: Final = bucket
        self._prefix: Final = f"{prefix}/" if prefix else ""
        self._lock: Final = threading.Lock()
        self._client: S3Client | None = None
        self._condition = _Condition(IfNoneMatch="*")
        """Empty once the server has replied that it does not implement conditional writes."""

    def describe(self, name: str = "") -> str:
        """Return the URL of an object, or of the prefix."""
        return f"s3://{self._bucket}/{self._prefix}{name}".removesuffix("/")

    @contextmanager
    def create(self, name: str, subject: str) -> Iterator[Write]:
        """Upload an object. The memory that this needs does not depend on its size."""
        upload = _Upload(self, name)
        try:
            yield upload.write
            upload.finish()
        except OSError as error:
            raise BackupError(f"Cannot copy {subject} to {self.describe(name)}: {error.strerror or error}.") from None
        finally:
            upload.abort()

    @contextmanager
    def open(self, name: str, *, only_start: bool = False) -> Iterator["_Download"]:
        """Download an object as it is read."""
        with closing(_Download(self, name, only_start=only_start)) as download:
            yield download

    def files(self) -> list[File]:
        """List the objects, page by page. Those below a further slash are left out."""
        with self.request("list") as client:
            pages = client.get_paginator("list_objects_v2").paginate(
                Bucket=self._bucket, Prefix=self._prefix, Delimiter="/", PaginationConfig={"PageSize": PAGE_FILES}
            )
            found = [
                File(self, name, each["Size"], int(1000 * each["LastModified"].timestamp()))
                for page in pages
                for each in page.get("Contents", ())
                if (name := each["Key"].removeprefix(self._prefix))  # web consoles create an object for the folder
            ]
        return sorted(found, key=lambda each: each.name)

    def delete(self, name: str) -> None:
        """Delete an object, if it exists."""
        with suppress(MissingFileError), self.request("delete", name) as client:
            client.delete_object(**self.key(name))

    def key(self, name: str) -> _Key:
        """Return the arguments that address an object."""
        return _Key(Bucket=self._bucket, Key=self._prefix + name)

    def exists(self, name: str) -> bool:
        """Return True if the object is known to exist. Credentials that can only write cannot tell."""
        with self.request("write", name) as client:
            try:
                client.head_object(**self.key(name))
            except ClientError as error:
                if _code(error) in {"403", "404"}:
                    return False
                raise
        return True

    def condition(self, name: str) -> _Condition:
        """Return the arguments that keep a write from replacing an object. If there are none, check beforehand."""
        if not self._condition and self.exists(name):
            raise self.taken(name)
        return self._condition

    def drops_condition_after(self, error: ClientError) -> bool:
        """Return True if a write must be repeated, because the server does not implement its condition."""
        if _code(error) != "NotImplemented" or not self._condition:
            return False
        self._condition = _Condition()
        return True

    def taken(self, name: str) -> NameTakenError:
        """Return the error for an object that exists."""
        return NameTakenError(f"{self.describe(name)} already exists; choose a new file name.")

    @contextmanager
    def request(self, verb: str, name: str = "") -> Iterator["S3Client"]:
        """Yield the client, and turn the library's errors into a BackupError that begins with 'Cannot `verb`'."""
        failure = f"Cannot {verb} {self.describe(name)}"
        try:
            yield self._connected(failure)
        except ClientError as error:
            raise self._refusal(error, failure, name) from None
        except NoCredentialsError:
            self._client = None
            hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
            raise UnavailableError(f"{failure}: no credentials were found; {hint}.") from None
        except (EndpointConnectionError, ConnectTimeoutError) as error:
            server = urlsplit(error.kwargs["endpoint_url"]).netloc
            raise UnavailableError(f"{failure}: no connection to {server}.") from None
        except _LIBRARY_ERRORS as error:
            raise UnavailableError(f"{failure}: {' '.join(str(error).split()).rstrip('.')}.") from None

    def _connected(self, failure: str) -> "S3Client":
        with self._lock:
            if self._client is None:
                config = Config(
                    connect_timeout=5,
                    read_timeout=30,
                    retries={"mode": "standard", "total_max_attempts": ATTEMPTS},
                    max_pool_connections=CONNECTIONS,
                    # Many servers other than AWS reject the newer checksums. Uploads carry Content-MD5 instead.
                    request_checksum_calculation="when_required",
                    response_checksum_validation="when_required",
                )
                try:
                    self._client = boto3.Session().client("s3", config=config)
                except ValueError as error:  # a malformed endpoint or region
                    raise UnavailableError(f"{failure}: {str(error).rstrip('.')}.") from None
            return self._client

    def _refusal(self, error: ClientError, failure: str, name: str) -> BackupError:
        code = _code(error)
        if code == "PreconditionFailed":
            return self.taken(name)
        if code == "NoSuchKey":
            return MissingFileError(f"{failure}: no such object.")
        if code in _EXPIRED:
            self._client = None  # the next request reads the credentials again, which may have been renewed
        message = " ".join((error.response.get("Error", {}).get("Message") or "the server refused").split())
        kind = DeniedError if code == "AccessDenied" else UnavailableError
        return kind(f"{failure}: {message.rstrip('.')} ({code}).")


def _code(error: ClientError) -> str:
    return error.response.get("Error", {}).get("Code", "")


def _md5(data: bytes) -> str:
    """Return the value of Content-MD5, which buckets with Object Lock require."""
    return base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode()


class _Upload:
    """An object that is being written: with one request if it is small, and otherwise as a multipart upload."""

    def __init__(self, store: S3Store, name: str) -> None:
        self._store: Final = store
        self._name: Final = name
        self._key: Final = store.key(name)
        self._buffer: Final = bytearray()
        self._id = ""
        """The ID of the multipart upload, while it is unfinished."""
        self._parts: Final[list[CompletedPartTypeDef]] = []

    def write(self, data: bytes) -> None:
        """Append `data`, and upload the parts that are full. Some servers require that their sizes are equal."""
        self._buffer.extend(data)
        while len(self._buffer) > PART_BYTES:
            self._send_part()

    def finish(self) -> None:
        """Make the object appear, unless its name is taken."""
        if self._id:
            self._send_part()
        with self._store.request("write", self._name) as client:
            try:
                self._complete(client)
            except ClientError as error:
                if not self._store.drops_condition_after(error):
                    raise
                self._complete(client)
        self._id = ""

    def abort(self) -> None:
        """Discard the parts of an unfinished upload, which are charged for, although no listing shows them."""
        if self._id:
            with suppress(BackupError), self._store.request("write", self._name) as client:
                client.abort_multipart_upload(**self._key, UploadId=self._id)

    def _send_part(self) -> None:
        if not self._id and self._store.exists(self._name):  # rather than after the whole upload
            raise self._store.taken(self._name)
        data, number = bytes(self._buffer[:PART_BYTES]), len(self._parts) + 1
        del self._buffer[:PART_BYTES]
        with self._store.request("write", self._name) as client:
            self._id = self._id or client.create_multipart_upload(**self._key)["UploadId"]
            reply = client.upload_part(
                **self._key, UploadId=self._id, PartNumber=number, Body=data, ContentMD5=_md5(data)
            )
        self._parts.append({"PartNumber": number, "ETag": reply["ETag"]})

    def _complete(self, client: "S3Client") -> None:
        condition = self._store.condition(self._name)
        if self._id:
            client.complete_multipart_upload(
                **self._key, UploadId=self._id, MultipartUpload={"Parts": self._parts}, **condition
            )
        else:
            data = bytes(self._buffer)
            client.put_object(**self._key, Body=data, ContentMD5=_md5(data), **condition)


class _Download:
    """An object that is being read. If the connection breaks, another one continues at the same offset."""

    def __init__(self, store: S3Store, name: str, *, only_start: bool) -> None:
        self._store: Final = store
        self._name: Final = name
        self._offset = self._size = 0
        self._tag = ""
        self._body: StreamingBody | None = None
        self._start = b""
        """The first bytes. Reading a reply to its end lets the next request reuse the connection."""
        with self._store.request("read", name) as client:
            try:
                reply = client.get_object(**store.key(name), Range=f"bytes=0-{START_BYTES - 1 if only_start else ''}")
            except ClientError as error:
                if _code(error) != "InvalidRange":  # the reply for an empty object
                    raise
                return
            self._size = int(reply.get("ContentRange", "").rpartition("/")[2] or reply["ContentLength"])
            self._tag = reply["ETag"]
            if only_start:
                self._start = reply["Body"].read()
            else:
                self._body = reply["Body"]

    def read(self, size: int, /) -> bytes:
        """Read `size` bytes; fewer only at the end."""
        end = min(self._offset + size, self._size)
        pieces = [self._start[self._offset : end]]
        self._offset += len(pieces[0])
        while self._offset < end:
            pieces.append(self._receive(end - self._offset))
            self._offset += len(pieces[-1])
        return b"".join(pieces)

    def close(self) -> None:
        """Close the connection, unless the reply was read to its end."""
        if self._body is not None:
            self._body.close()
            self._body = None

    def _receive(self, size: int) -> bytes:
        for _ in range(ATTEMPTS):
            with self._store.request("read", self._name) as client:
                if self._body is None:
                    reply = client.get_object(**self._store.key(self._name), Range=f"bytes={self._offset}-")
                    self._body = reply["Body"]
                    if reply["ETag"] != self._tag:
                        raise UnavailableError(f"{self._store.describe(self._name)} was replaced while it was read.")
            with suppress(*_LIBRARY_ERRORS):
                if data := self._body.read(size):
                    return data
            self.close()
        raise UnavailableError(f"Cannot read {self._store.describe(self._name)}: the connection keeps breaking.")
