"""The `FileStore` of a prefix in an S3 bucket."""

import base64
import hashlib
import posixpath
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Final, TypedDict

from botocore.exceptions import ClientError
from botocore.response import StreamingBody

from server.backup.format import BLOCK_BYTES, BackupError
from typed_raft.archive.part_queue import PartQueue
from typed_raft.archive.s3_requests import ATTEMPTS, BrokenReplyError, Requests, code_of
from typed_raft.archive.store import (
    ColdFileError,
    DeniedError,
    File,
    MissingFileError,
    NameTakenError,
    UnavailableError,
    Write,
)

if TYPE_CHECKING:
    from types_boto3_s3 import S3Client
    from types_boto3_s3.type_defs import CompletedPartTypeDef, ListObjectsOutputTypeDef, ListObjectsV2OutputTypeDef

PART_BYTES: Final = 8 * 1024 * 1024
"""Size of the parts of a large file. S3 requires at least 5 MiB and allows 10,000 parts, so files can have 83 GB."""

START_BYTES: Final = 16 * 1024
"""Bytes that are requested when only the start of a file is needed."""

PAGE_FILES: Final = 1000
"""Number of files in each page of a listing, which is S3's maximum."""

_DIRECTORY_BUCKETS: Final = ("--x-s3", "--xa-s3")
"""The endings of the names of directory buckets and of their access points."""


class _Key(TypedDict):
    Bucket: str
    Key: str


class _Condition(TypedDict, total=False):
    IfNoneMatch: str


class _Checksum(TypedDict, total=False):
    ContentMD5: str


class _Scope(TypedDict):
    Bucket: str
    Prefix: str
    Delimiter: str
    MaxKeys: int


class S3Store:
    """The objects directly below `prefix`, which has no slash at either end, and may be empty."""

    is_remote: Final = True

    def __init__(self, bucket: str, prefix: str) -> None:
        self._bucket: Final = bucket
        self._prefix: Final = f"{prefix}/" if prefix else ""
        self._listed = self._prefix
        """The spelling of the prefix that the server's listings have."""
        self.requests: Final = Requests(self.describe)
        self.condition = _Condition(IfNoneMatch="*")
        """The arguments that keep a write from replacing an object; none if the server does not implement them."""

    def describe(self, name: str = "") -> str:
        """Return the URL of an object, or of the prefix."""
        return f"s3://{self._bucket}/{self._prefix}{name}".removesuffix("/")

    @contextmanager
    def create(self, name: str, subject: str) -> Iterator[Write]:
        """Upload an object. A large one waits in a temporary file, so that a slow uplink does not stall its source."""
        try:
            with closing(_Upload(self, name)) as upload:
                yield upload.write
                upload.finish()
        except OSError as error:
            raise BackupError(f"Cannot copy {subject} to {self.describe(name)}: {error.strerror or error}.") from None

    @contextmanager
    def open(self, name: str, *, only_start: bool = False) -> Iterator["_Download"]:
        """Download an object as it is read."""
        with closing(_Download(self, name, only_start=only_start)) as download:
            yield download

    def files(self) -> list[File]:
        """List the objects, or raise if the listing is incomplete. Those below a further slash are left out.

        Some servers store `a//b` as `a/b`, and accept both spellings in every request but a listing. So an empty
        listing is repeated with the short spelling, whose objects count if the given one reaches them too.
        """
        found, short = self._list(self._listed), f"{posixpath.normpath(f'/{self._prefix}')}/".lstrip("/")
        if found or self._listed == short:
            return found
        with suppress(DeniedError):  # a policy for only this prefix
            found = self._list(short)
        if not any(self.exists(each.name) for each in found[:1] + found[-1:]):
            return []
        self._listed = short
        return found

    def _list(self, prefix: str) -> list[File]:
        found: dict[str, File] = {}
        tokens, token, last, is_sorted = {""}, "", "", True
        while True:
            request = partial(self._page, prefix=prefix, token=token, after=last)
            page, known = self.requests.send("list", "", request), len(found)
            keys = [each["Key"] for each in page.get("Contents", ())]
            for each in page.get("Contents", ()):
                if not each["Key"].startswith(prefix):
                    return []  # the server has changed the prefix's spelling
                name = each["Key"].removeprefix(prefix)
                found[name] = File(self, name, each["Size"], int(1000 * each["LastModified"].timestamp()))
            following, has_new_keys = str(page.get("NextContinuationToken", "")), len(found) > known
            if not (page["IsTruncated"] or (has_new_keys and (following or page.get("NextMarker")))):
                return [found[name] for name in sorted(found) if name]  # web consoles create an object for the folder
            is_sorted &= [last, *keys] == sorted((last, *keys)) or not has_new_keys
            end = max((last, *keys, *(each["Prefix"] for each in page.get("CommonPrefixes", ()))))
            if following in tokens or (keys and not has_new_keys):
                following = ""
            if not following and (not is_sorted or (not token and end == last)):
                raise UnavailableError(f"Cannot list {self.describe()}: the server does not send the next page.")
            token, last = following, end
            tokens.add(token)

    def _page(
        self, client: "S3Client", *, prefix: str, token: str, after: str
    ) -> "ListObjectsOutputTypeDef | ListObjectsV2OutputTypeDef":
        """Request a page. Without a token, a later one needs the first version of the API, which has a marker."""
        scope = _Scope(Bucket=self._bucket, Prefix=prefix, Delimiter="/", MaxKeys=PAGE_FILES)
        page: ListObjectsOutputTypeDef | ListObjectsV2OutputTypeDef
        if token:
            page = client.list_objects_v2(**scope, ContinuationToken=token)
        else:
            page = client.list_objects(**scope, Marker=after) if after else client.list_objects_v2(**scope)
        if not page.keys() >= {"IsTruncated"}:
            raise BrokenReplyError("the reply does not say whether the listing is complete")
        return page

    def delete(self, name: str) -> bool:
        """Delete an object, if it exists. Return False if a versioned bucket has only added a delete marker."""
        try:
            reply = self.requests.send("delete", name, lambda client: client.delete_object(**self.key(name)))
        except MissingFileError:
            return True
        return not (reply.get("DeleteMarker") or reply.get("VersionId", "null") != "null")

    def key(self, name: str) -> _Key:
        """Return the arguments that address an object."""
        return _Key(Bucket=self._bucket, Key=self._prefix + name)

    def exists(self, name: str) -> bool:
        """Return True if the object is known to exist. Credentials and servers that only write cannot tell."""

        def head(client: "S3Client") -> bool:
            try:
                client.head_object(**self.key(name))
            except ClientError as error:
                if code_of(error) in {"401", "403", "404", "405", "501"}:
                    return False
                raise
            return True

        return self.requests.send("write", name, head)


def _checksum(bucket: str, data: bytes) -> _Checksum:
    """Return Content-MD5, which buckets with Object Lock require, and directory buckets refuse."""
    if bucket.endswith(_DIRECTORY_BUCKETS):
        return _Checksum()
    return _Checksum(ContentMD5=base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode())


class _DiscardedError(UnavailableError):
    """A multipart upload can no longer be completed. Only a new one, with all parts, can succeed."""


class _Upload:
    """An object that is being written: with one request if it is small, and otherwise as a multipart upload."""

    def __init__(self, store: S3Store, name: str) -> None:
        self._store: Final = store
        self._name: Final = name
        self._key: Final = store.key(name)
        self._buffer: Final = bytearray()
        self._waiting: Final = PartQueue(PART_BYTES)
        self._digest: Final = hashlib.sha256()
        self._id = ""
        """The ID of the multipart upload, while it is unfinished."""
        self._count = 0
        """The number of parts that are uploaded or waiting."""
        self._tags: Final[dict[int, str]] = {}
        """The ETag of each uploaded part, by its number."""
        self._attempts = 0
        """The number of requests that may have made the object appear."""

    def write(self, data: bytes) -> None:
        """Append `data`. A part is uploaded now only if the disk has no space. Some servers require equal sizes."""
        self._buffer.extend(data)
        self._digest.update(data)
        while len(self._buffer) > PART_BYTES:
            part = bytes(self._buffer[:PART_BYTES])
            del self._buffer[:PART_BYTES]
            if not self._id:
                if self._store.exists(self._name):  # rather than after the whole upload
                    raise self._store.requests.taken(self._name)
                self._begin()
            self._count += 1
            if not self._waiting.add(self._count, part):
                self._send_part(self._count, part)  # ahead of the waiting ones, which would stall the source for long

    def finish(self) -> None:
        """Make the object appear, unless its name is taken. A discarded upload starts over if all parts were kept."""
        if not self._id and self._store.condition and self._store.exists(self._name):  # the server may ignore it
            raise self._store.requests.taken(self._name)
        for _ in range(ATTEMPTS - 1 if len(self._waiting) == self._count else 0):
            with suppress(_DiscardedError):
                self._send_rest()
                return
            self._abort()
            self._begin()
        self._send_rest()

    def _send_rest(self) -> None:
        if self._id:
            for number, part in self._waiting:
                self._send_part(number, part)
            self._send_part(self._count + 1, bytes(self._buffer))
        try:
            self._store.requests.send("write", self._name, self._complete, is_slow=self._is_slow)
        except BackupError as error:
            if self._attempts <= 1 or not self._is_stored(error):
                raise
        else:
            self._id = ""

    def close(self) -> None:
        """Discard the parts of an unfinished upload, which are charged for, although no listing shows them."""
        self._waiting.close()
        self._abort()

    def _abort(self) -> None:
        if self._id:
            with suppress(BackupError):
                self._store.requests.send(
                    "write", self._name, lambda client: client.abort_multipart_upload(**self._key, UploadId=self._id)
                )

    @property
    def _is_slow(self) -> bool:
        return bool(self._id) or len(self._buffer) > 4 * BLOCK_BYTES

    def _begin(self) -> None:
        self._id = self._store.requests.send(
            "write", self._name, lambda client: client.create_multipart_upload(**self._key)["UploadId"]
        )

    def _send_part(self, number: int, data: bytes) -> None:
        def attempt(client: "S3Client") -> str:
            sent = client.upload_part(
                **self._key, UploadId=self._id, PartNumber=number, Body=data, **_checksum(self._key["Bucket"], data)
            )
            return sent["ETag"]

        self._tags[number] = self._store.requests.send("write", self._name, attempt, is_slow=True)

    @property
    def _parts(self) -> "list[CompletedPartTypeDef]":
        return [{"PartNumber": number, "ETag": tag} for number, tag in sorted(self._tags.items())]

    def _complete(self, client: "S3Client") -> None:
        condition = self._store.condition
        self._attempts += 1
        if not condition and self._store.exists(self._name):
            raise self._store.requests.taken(self._name)
        try:
            if not self._id:
                data = bytes(self._buffer)
                client.put_object(**self._key, Body=data, **_checksum(self._key["Bucket"], data), **condition)
            elif not client.complete_multipart_upload(
                **self._key, UploadId=self._id, MultipartUpload={"Parts": self._parts}, **condition
            ).keys() & {"ETag", "Key"}:  # the status 200 is sent before the result is known
                raise BrokenReplyError("the reply does not confirm the upload")
        except ClientError as error:
            if self._id and code_of(error) in {"ConditionalRequestConflict", "NoSuchUpload"}:
                raise _DiscardedError(
                    f"Cannot write {self._store.describe(self._name)}: the server has discarded the upload "
                    f"({code_of(error)})."
                ) from None
            if code_of(error) != "NotImplemented" or not condition:
                raise
            self._store.condition = _Condition()
            self._attempts -= 1
            self._complete(client)

    def _is_stored(self, failure: BackupError) -> bool:
        """Return True if the object has this upload's content, because only the reply to an attempt was lost."""
        digest = hashlib.sha256()
        try:
            with self._store.open(self._name) as file:
                while data := file.read(BLOCK_BYTES):
                    digest.update(data)
        except (MissingFileError, UnavailableError, ColdFileError) as error:
            if isinstance(failure, NameTakenError):
                raise UnavailableError(
                    f"{self._store.describe(self._name)} exists, and may be from an attempt of this upload whose reply "
                    f"was lost; check it with 'typed-raft verify'. {error}"
                ) from None
            return False
        return digest.digest() == self._digest.digest()


class _Download:
    """An object that is being read. If the connection breaks, another one continues at the same offset."""

    def __init__(self, store: S3Store, name: str, *, only_start: bool) -> None:
        self._store: Final = store
        self._name: Final = name
        self._offset = 0
        """The number of bytes that were received."""
        self._size = self._end = 0
        """The size of the object, and the offset at which the current reply ends."""
        self._tag: str | None = None
        self._body: StreamingBody | None = None
        self._unread = store.requests.send("read", name, partial(self._receive, START_BYTES, only_start=only_start))

    def read(self, size: int, /) -> bytes:
        """Read `size` bytes; fewer only at the end."""
        pieces, self._unread = [self._unread[:size]], self._unread[size:]
        while (size := size - len(pieces[-1])) and self._offset < self._size:
            pieces.append(self._store.requests.send("read", self._name, partial(self._receive, size)))
        return b"".join(pieces)

    def close(self) -> None:
        """Close the connection, unless the reply was read to its end."""
        if self._body is not None:
            self._body.close()
            self._body = None

    def _receive(self, size: int, client: "S3Client", *, only_start: bool = False) -> bytes:
        """Receive at least one of the next `size` bytes, unless the object is empty."""
        try:
            if self._body is None:
                self._request(client, f"bytes={self._offset}-{size - 1 if only_start else ''}")
            data = b"" if self._body is None else self._body.read(min(size, BLOCK_BYTES))
        except BaseException:
            self.close()
            raise
        self._offset += len(data)
        if not data or self._offset >= self._end:
            self.close()
        if not data and self._size:
            raise BrokenReplyError("the reply breaks off")
        return data

    def _request(self, client: "S3Client", range_: str) -> None:
        try:
            reply = client.get_object(**self._store.key(self._name), Range=range_)
        except ClientError as error:
            if code_of(error) != "InvalidRange" or self._tag is not None:  # the reply for an empty object
                raise
            return
        self._body = reply["Body"]
        if self._tag not in {None, reply.get("ETag", "")}:
            raise UnavailableError(f"{self._store.describe(self._name)} was replaced while it was read.")
        if "ContentRange" in reply.keys():  # noqa: SIM118 - the type declares that every key is present
            span, _, size = reply["ContentRange"].removeprefix("bytes ").partition("/")
            first, last = map(int, span.split("-"))
            self._size, self._end = int(size), last + 1
        else:  # the server ignores ranges
            first, self._size = 0, reply["ContentLength"]
            self._end = self._size
        self._tag = reply.get("ETag", "")
        while first < self._offset and (skipped := self._body.read(min(self._offset - first, BLOCK_BYTES))):
            first += len(skipped)
        if first != self._offset:
            raise BrokenReplyError("the reply lacks the requested range")
