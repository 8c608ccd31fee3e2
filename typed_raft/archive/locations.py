"""The locations that commands accept for an archive or a backup: a path, `s3://BUCKET/KEY`, or `-` for a backup.

A URL must stay a `str`, because `Path` would drop one of its slashes. All functions raise BackupError.
"""

import re
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import Final, TypeAlias

from messages.versions import NEWEST
from server.backup.format import BackupError, BackupReader, EmptyError, NoSourceError, Readable
from typed_raft.archive.local_store import LocalStore
from typed_raft.archive.store import DeniedError, FileStore, MissingFileError
from util.presence import is_dir
from util.text_files import STANDARD_STREAM

Location: TypeAlias = str | Path

S3_HELP: Final = "For s3://, credentials and server come from the AWS_* variables and ~/.aws, as for the AWS CLI."

_URL: Final = re.compile(r"[a-z][a-z0-9+]+://|s3:/", re.IGNORECASE)
_BUCKET: Final = re.compile(r"[A-Za-z0-9._-]{1,255}")


def is_url(location: Location) -> bool:
    """Return True for a URL, even an unsupported or mistyped one, so that it is never taken for a relative path."""
    return bool(_URL.match(str(location)))


def store_at(location: Location) -> FileStore:
    """Return the store of a directory or a prefix, without accessing it."""
    return _s3_store(*_split(str(location))) if is_url(location) else LocalStore(Path(location))


def file_at(location: Location) -> tuple[FileStore, str]:
    """Return the store and the name of a single file, without accessing it."""
    if not is_url(location):
        return LocalStore(Path(location).parent), Path(location).name
    bucket, key = _split(str(location))
    if not key or str(location).endswith("/"):
        raise BackupError(f"{location} has no file name; add one, as in s3://{bucket}/monday.backup.")
    prefix, _, name = key.rpartition("/")
    return _s3_store(bucket, prefix), name


def is_archive(location: Location) -> bool:
    """Return True for a directory, and for a URL that names no object."""
    if not is_url(location):
        return str(location) != STANDARD_STREAM and is_dir(Path(location))
    if not _split(str(location))[1] or str(location).endswith("/"):
        return True
    store, name = file_at(location)
    try:
        with store.open(name, only_start=True) as file:
            return not file.read(1)  # some servers present a folder as an empty object
    except MissingFileError, DeniedError:  # a policy for the objects below a prefix does not cover the prefix itself
        return True


def open_input(location: Location) -> AbstractContextManager[Readable]:
    """Open a file, an object, or standard input for `-`."""
    if str(location) == STANDARD_STREAM:
        return nullcontext(sys.stdin.buffer)
    store, name = file_at(location)
    return store.open(name)


@contextmanager
def open_backup_file(location: Location) -> Iterator[BackupReader]:
    """Read a backup that this release understands."""
    name = "Standard input" if str(location) == STANDARD_STREAM else str(location)
    with open_input(location) as file:
        try:
            reader = BackupReader(file, name)
        except EmptyError as error:
            if str(location) == STANDARD_STREAM or Path(location).is_fifo():  # its writer has found no backup
                raise NoSourceError(str(error)) from None
            raise
        if reader.head.version > NEWEST:
            raise BackupError(
                f"{name} was written by release {reader.head.release}; restore it with that release or a newer one."
            )
        yield reader


def _split(url: str) -> tuple[str, str]:
    """Return the bucket of a URL, and its key without slashes at the ends."""
    scheme, _, rest = url.partition(":/")
    if scheme.lower() != "s3":
        raise BackupError(f"{scheme}:// is not supported; use s3://BUCKET/PREFIX, and AWS_ENDPOINT_URL for the server.")
    bucket, _, key = rest[1:].partition("/")
    if not rest.startswith("/") or not _BUCKET.fullmatch(bucket):  # not quoted, because it may contain a secret
        raise BackupError(
            "The URL must be like s3://BUCKET/PREFIX. Give the server in AWS_ENDPOINT_URL, and the credentials in "
            "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."
        )
    return bucket, key.strip("/")


def _s3_store(bucket: str, prefix: str) -> FileStore:
    try:
        from typed_raft.archive.s3_store import S3Store  # noqa: PLC0415 - boto3 is optional, and slow to import
    except ModuleNotFoundError as error:
        raise BackupError(f"s3:// needs the package {error.name}: pip install boto3") from None
    return S3Store(bucket, prefix)
