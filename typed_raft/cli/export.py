"""`typed-raft export`: write the keys of a cluster, an archive or a backup, for Redis or as JSON Lines."""

import argparse
import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from kvstore.rdb.primitives import VALKEY_VERSION, VERSION
from kvstore.rdb.writer import REDIS_8_8_VERSION, encode_file
from messages.versions import NEWEST
from protocol.net.errors import ClusterError
from server.backup.export import Export, open_export
from server.backup.format import BackupError
from typed_raft.admin.backup import open_backup
from typed_raft.archive.files import Segment
from typed_raft.archive.locations import S3_HELP, is_archive, is_url, open_backup_file
from typed_raft.archive.times import Target
from typed_raft.cli.backup import NICENESS, open_output, report_output
from typed_raft.cli.configuration import has_address, parse_client_arguments
from typed_raft.cli.connecting import add_access, node_from
from typed_raft.cli.progress import ProgressBar
from typed_raft.cli.restore import add_until, announce_scratch, check_until, read_archive
from typed_raft.import_export.jsonl import encode_lines
from typed_raft.import_export.summary import describe_counts
from util.arguments import ArgumentParser
from util.exit_codes import exit_code_of
from util.presence import exists
from util.text_files import STANDARD_STREAM

_VERSIONS: Final = {"redis-8.8": REDIS_8_8_VERSION, "valkey-9.1": VALKEY_VERSION}
_READING: Final = "Reading records"
_AMBIGUOUS: Final = (
    "The export has failed, because no RDB file suits all servers: they disagree on the size of a field in a stream. "
    "Give --format redis-8.8 or --format valkey-9.1 for those servers and later ones, or --format rdb for older ones."
)


def main(arguments: list[str]) -> int:
    """Run `export`. Exit code 0 once the file is complete and durable; 2, with a message, on failure."""
    parser = _parser()
    parsed = parse_client_arguments(parser, arguments, is_read_only=True)
    check_until(parser, parsed.address if _is_path(parsed.address) else None, parsed.until)
    format_ = parsed.format or ("jsonl" if Path(parsed.file).suffix.lower() in {".jsonl", ".ndjson"} else "rdb")
    if hasattr(os, "nice"):
        os.nice(NICENESS)  # a node on this machine has priority

    def do() -> int:
        announce_scratch()
        with ExitStack() as stack:
            subject = f"the export from {parsed.address}"
            write = stack.enter_context(open_output(parsed.file, subject, is_binary=format_ != "jsonl"))
            progress = stack.enter_context(ProgressBar(shares_terminal=parsed.file == STANDARD_STREAM))
            export, moment = stack.enter_context(open_source(parsed, progress))
            version = _VERSIONS.get(format_) or (export.rdb_version() if format_ == "rdb" else None)
            contents = export.contents(parsed.match)
            contents = progress.counting("Writing keys", contents, export.count() if parsed.match is None else None)
            for piece in encode_lines(contents) if version is None else encode_file(contents, version):
                write(piece)
            if parsed.format is None and version is not None and export.has_ambiguous_streams:
                raise BackupError(_AMBIGUOUS)
        readers = f", for {_readers(export, version)}" if format_ == "rdb" else ""
        report_output(parsed.file, f"{describe_counts(export.counts)}, up to entry {moment}{readers}")
        return 0

    return exit_code_of(do, ClusterError, BackupError)


def _is_path(source: str) -> bool:
    """Return True if the source is an archive or a backup. Anything else is taken for an address."""
    return not has_address([source]) and (os.sep in source or is_url(source) or exists(source))


@contextmanager
def open_source(parsed: argparse.Namespace, progress: ProgressBar) -> Iterator[tuple[Export, str]]:
    """Yield the data of a node, an archive or a backup, and its last entry as a text."""
    if _is_path(parsed.address):
        with open_stored(parsed.address, parsed.until, progress) as stored:
            yield stored.export, stored.moment
        return
    address, access, _ = node_from(parsed)
    with ExitStack() as stack:
        with open_backup(address, access, say=sys.stderr.write) as backup:
            if backup.head.version > NEWEST:
                raise BackupError(f"{address} has data of a newer release, {backup.head.release}; export with that.")
            export = stack.enter_context(open_export(progress.counting(_READING, backup.rows())))
        yield export, str(backup.head.index)


class StoredState(NamedTuple):
    """The data of an archive or a backup. `moment` describes its last entry. A backup has no `segments`."""

    export: Export
    moment: str
    cluster: str
    last_index: int
    segments: list[Segment]


@contextmanager
def open_stored(location: str, until: Target | None, progress: ProgressBar) -> Iterator[StoredState]:
    """Yield a state of an archive, or that of a backup. Raises BackupError."""
    if until is not None or is_archive(location):
        state = read_archive(location, until, progress)
        with closing(state.records()) as records:
            moment = f"{state.index}{state.moment}"
            yield StoredState(Export(records), moment, state.cluster, state.index, state.segments)
        return
    with ExitStack() as stack:
        with open_backup_file(location) as backup:
            export = stack.enter_context(open_export(progress.counting(_READING, backup.rows())))
        yield StoredState(export, str(backup.head.index), backup.head.cluster, backup.head.index, [])


def _readers(export: Export, version: int | None) -> str:
    """Name the servers that can load a file of the format `rdb`."""
    servers = "Redis 7.0 or later, or Valkey" if version == VERSION else "Redis 7.4 or later, as hash fields have TTLs"
    if export.has_ambiguous_streams:
        return f"{servers}, but NOT for Redis 8.8, Valkey 9.1 or later, which would misread a stream: use --format"
    return servers


def add_match(parser: argparse.ArgumentParser) -> None:
    """Add the option that selects keys. Its value has one character per byte, like a key."""
    parser.add_argument(
        "--match",
        metavar="PATTERN",
        type=lambda text: os.fsencode(text).decode("latin-1"),
        help="copy only the keys that match this pattern (as in SCAN), from any database, and no function libraries. "
        "If the name or any key of a replicated object matches, the whole object is copied",
    )


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog="typed-raft export",
        description="Write the keys and function libraries of a cluster, as of one moment, to a file. Clients "
        "are served meanwhile. The data is sorted in a temporary file under $TMPDIR.",
        epilog="'typed-raft import' reads every format. Users are not exported; 'typed-raft backup' includes them. "
        f"{S3_HELP} Exit code: 2 if the export failed.",
    )
    parser.add_argument(
        "address",
        metavar="SOURCE",
        help="HOST:PORT,... of one or more nodes, or an archive or a backup: a path or s3://BUCKET/KEY",
    )
    parser.add_argument(
        "file", metavar="FILE", help="file or s3:// object to create, which must not exist; - for stdout"
    )
    parser.add_argument(
        "--format",
        choices=("rdb", *_VERSIONS, "jsonl"),
        help="rdb: an RDB file for the oldest Redis that can hold the data; redis-8.8 or valkey-9.1: an RDB file for "
        "that server and later ones; jsonl: JSON Lines, for people and scripts (default: jsonl if FILE ends in .jsonl "
        "or .ndjson, otherwise rdb). If those newer servers would misread a stream in the default RDB file, the "
        "export fails and asks you to choose",
    )
    add_match(parser)
    add_until(parser)
    add_access(parser)
    return parser
