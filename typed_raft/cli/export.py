"""`typed-raft export`: write the keys of a running cluster, as of one moment, for Redis or as JSON Lines."""

import argparse
import os
from collections.abc import Iterator
from pathlib import Path

from kvstore.rdb.primitives import VALKEY_VERSION, VERSION
from kvstore.rdb.writer import encode_file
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
                pieces, readers = _encode(export, format_)
                for piece in pieces:
                    write(piece)
        report_output(parsed.file, f"{describe_counts(export.counts)}, up to entry {backup.head.index}{readers}")
        return 0

    return exit_code_of(do, ClusterError, BackupError)


def _encode(export: Export, format_: str) -> tuple[Iterator[bytes], str]:
    """Return the pieces of the output, and a note on the servers that can load it."""
    if format_ == "jsonl":
        return encode_lines(export.contents()), ""
    if format_ == "valkey":
        return encode_file(export.contents(), VALKEY_VERSION), ", for Valkey 9 or later"
    version = export.rdb_version()
    readers = "Redis 7.0 or later, or Valkey" if version == VERSION else "Redis 7.4 or later, as hash fields have TTLs"
    return encode_file(export.contents(), version), f", for {readers}"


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
        choices=("rdb", "valkey", "jsonl"),
        help="rdb for Redis and Valkey; valkey if hash fields have TTLs and Valkey is to load them; jsonl for people "
        "and scripts (default: jsonl if FILE ends in .jsonl, otherwise rdb)",
    )
    add_access(parser)
    return parser
