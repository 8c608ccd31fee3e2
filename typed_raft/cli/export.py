"""`typed-raft export`: write the keys of a running cluster, as of one moment, for Redis or as JSON Lines."""

import argparse
import os
from pathlib import Path
from typing import Final

from kvstore.rdb.primitives import VALKEY_VERSION, VERSION
from kvstore.rdb.writer import REDIS_8_8_VERSION, encode_file
from messages.versions import NEWEST
from server.backup.export import Export, open_export
from server.backup.format import BackupError
from server.net.address import Address
from server.net.errors import ClusterError
from typed_raft.cli.backup import NICENESS, open_backup, open_output, report_output
from typed_raft.cli.configuration import parse_client_arguments
from typed_raft.cli.status import access_from, add_access
from typed_raft.migration.jsonl import encode_lines
from typed_raft.migration.summary import describe_counts
from util.exit_codes import exit_code_of

_VERSIONS: Final = {"redis-8.8": REDIS_8_8_VERSION, "valkey-9.1": VALKEY_VERSION}


def main(arguments: list[str]) -> int:
    """Run `export`. Exit code 0 once the file is complete and durable; 2, with a message, on failure."""
    parsed = parse_client_arguments(_parser(), arguments)
    format_ = parsed.format or ("jsonl" if parsed.file.suffix.lower() in {".jsonl", ".ndjson"} else "rdb")
    if hasattr(os, "nice"):
        os.nice(NICENESS)  # a node on this machine has priority

    def do() -> int:
        address, access = Address.parse(parsed.address), access_from(parsed)
        with (
            open_output(parsed.file, f"the export from {address}", is_binary=format_ != "jsonl") as write,
            open_backup(address, access) as backup,
        ):
            if backup.head.version > NEWEST:
                raise BackupError(f"{address} has data of a newer release, {backup.head.release}; export with that.")
            with open_export(backup.rows()) as export:
                version = _VERSIONS.get(format_) or (export.rdb_version() if format_ == "rdb" else None)
                contents = export.contents()
                for piece in encode_lines(contents) if version is None else encode_file(contents, version):
                    write(piece)
        readers = f", for {_readers(export, version)}" if format_ == "rdb" else ""
        report_output(parsed.file, f"{describe_counts(export.counts)}, up to entry {backup.head.index}{readers}")
        return 0

    return exit_code_of(do, ClusterError, BackupError)


def _readers(export: Export, version: int | None) -> str:
    """Name the servers that can load a file of the format `rdb`."""
    servers = "Redis 7.0 or later, or Valkey" if version == VERSION else "Redis 7.4 or later, as hash fields have TTLs"
    if export.has_ambiguous_streams:
        return f"{servers}, but NOT for Redis 8.8, Valkey 9.1 or later, which would misread a stream: use --format"
    return servers


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="typed-raft export",
        description="Write the keys and function libraries of a running cluster, as of one moment, to a file. Clients "
        "are served meanwhile. The data is sorted in a temporary file under $TMPDIR.",
        epilog="'typed-raft import' reads every format. Users are not exported; 'typed-raft backup' includes them.",
    )
    parser.add_argument("address", metavar="HOST:PORT", help="node to export from")
    parser.add_argument("file", metavar="FILE", type=Path, help="file to create, which must not exist; - for stdout")
    parser.add_argument(
        "--format",
        choices=("rdb", *_VERSIONS, "jsonl"),
        help="rdb for the oldest Redis that can hold the data; an RDB file for a newer server; or jsonl for people "
        "and scripts (default: jsonl if FILE ends in .jsonl or .ndjson, otherwise rdb)",
    )
    add_access(parser)
    return parser
