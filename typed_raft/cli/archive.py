"""`typed-raft archive`: back up a cluster continuously, for point-in-time recovery."""

import argparse
import math
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import Final

from protocol.net.errors import ClusterError
from server.backup.format import BackupError
from storage.errors import WrongDirectoryError
from storage.files.lock import Lock
from storage.schema import LOCK, PRIVATE, sync
from typed_raft.archive.archiver import FIRST_WAIT_S, Archiver, WrongArchiveError
from typed_raft.archive.files import number_of
from typed_raft.archive.local_store import UNFINISHED, LocalStore
from typed_raft.archive.locations import S3_HELP, is_url, store_at
from typed_raft.archive.options import ArchiveOptions
from typed_raft.archive.store import FileStore
from typed_raft.cli.configuration import address_list, has_address, parse_settings, positional_words, unknown_variables
from typed_raft.cli.connecting import access_from, add_access
from util.arguments import ArgumentParser
from util.durations import milliseconds_of, whole_seconds_of
from util.exit_codes import REFUSED, exit_code_of
from util.log import process_log
from util.log_message import LogMessage
from util.presence import exists, matching
from util.wording import reason_of

INTERVAL_S_MAX: Final = 3600

EPILOG: Final = f"""\
The user needs all permissions, as for 'typed-raft backup'. A TIME is like 90s, 10m, 12h or 7d; m is minutes.
{S3_HELP}

Every option can also be a key in the --config file (keep = "30d") or a variable (TYPED_RAFT_KEEP=30d); the key for
HOST:PORT is `address`, and the key for DIR is `archive`. Flags override variables, which override the file.

On SIGTERM or Ctrl-C, the archiver first stores the writes that were acknowledged until then.
'typed-raft catalog' lists what the archive can restore, and 'typed-raft verify' checks its files.

Exit code: 1 after an unexpected failure, 2 if the options, the login or the location are wrong, if another archiver
writes there, or if the archive is new and no node replies within {FIRST_WAIT_S} s.
"""


def main(arguments: list[str]) -> int:
    """Run `archive` until a signal stops it. Exit code 2, with a message, if the options or the directory are wrong."""
    return exit_code_of(lambda: _run(*_parse(arguments)), ClusterError, BackupError)


def _parse(arguments: list[str]) -> tuple[argparse.Namespace, ArchiveOptions]:
    parser = _parser()
    words = positional_words(parser, arguments)
    if len(words) == 1 and not has_address(words):
        parser = _parser(is_address_set=True)
    parsed, _ = parse_settings(parser, arguments)
    if parsed.address is None or parsed.archive is None:
        parser.error("give a node's HOST:PORT and the archive's DIR")
    if parsed.interval > INTERVAL_S_MAX:
        parser.error("--interval can be at most 1h")
    addresses = address_list(parsed.address)
    return parsed, ArchiveOptions(
        store=store_at(parsed.archive if is_url(parsed.archive) else Path(parsed.archive).absolute()),
        addresses=addresses,
        access=access_from(parsed),
        keep_s=parsed.keep,
        base_every_s=parsed.base_every,
        interval_s=parsed.interval,
    )


class _IntermixedParser(ArgumentParser):
    """A parser that accepts options between optional positional arguments."""

    parse_args = argparse.ArgumentParser.parse_intermixed_args


def _parser(*, is_address_set: bool = False) -> argparse.ArgumentParser:
    """Build the parser. With `is_address_set`, a single argument is the directory."""
    parser = _IntermixedParser(
        prog="typed-raft archive",
        description="Back up a cluster continuously: take base backups, and follow its log, until stopped.\n"
        "'typed-raft restore DIR NEW --until TIME' then restores any moment.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    for name in ("archive", "address") if is_address_set else ("address", "archive"):
        if name == "archive":
            text = "directory or s3://BUCKET/PREFIX: a new one, or this cluster's archive"
            parser.add_argument(name, metavar="DIR", nargs="?", help=text)
        else:
            text = "node to read from, preferably a follower; the archiver fails over to the other members"
            parser.add_argument(name, metavar="HOST:PORT,...", nargs="?", help=text)
    parser.add_argument(
        "--keep", metavar="TIME", type=_duration, default="7d", help="how far back a restore can go (default: 7d)"
    )
    parser.add_argument(
        "--base-every",
        metavar="TIME",
        type=_duration,
        default="1d",
        help="interval between base backups; a restore replays up to this much of the log (default: 1d)",
    )
    parser.add_argument(
        "--interval",
        metavar="TIME",
        type=_duration,
        default="1s",
        help="interval at which new writes are stored, at most 1h. A longer interval needs fewer requests to the "
        "storage, but if you lose the cluster, you can lose the writes of that interval (default: 1s)",
    )
    add_access(parser)
    parser.add_argument("--config", metavar="FILE", help="TOML file with options")
    parser.add_argument(
        "--log-format", choices=("text", "json"), default="text", help="format of the log on stderr (default: text)"
    )
    return parser


def _duration(text: str) -> int:
    """Parse a duration in seconds. The unit is required, since `--keep 7` would otherwise delete nearly everything."""
    text = text.strip()
    if text.endswith("M") and milliseconds_of(text.lower(), None) is not None:
        raise argparse.ArgumentTypeError(
            f"{text!r} could mean months or minutes: write {math.ceil(31 * float(text[:-1]))}d or {text.lower()}"
        )
    if (seconds := whole_seconds_of(text.lower(), None)) is None:
        raise argparse.ArgumentTypeError(f"{text!r} is not a time of at least 1s with a unit, like 90s, 12h or 7d")
    return seconds


def _run(parsed: argparse.Namespace, options: ArchiveOptions) -> int:
    with process_log(parsed.log_format) as log:
        for remark in unknown_variables(_parser()):
            log.say(LogMessage("warning", "archive.notice", remark))
        try:
            with _prepared(options.store):
                Archiver(options, log.say).run()
        except (BackupError, ClusterError, WrongArchiveError) as error:
            log.say(LogMessage("error", "archive.failed", str(error)))
    return REFUSED


def _prepared(store: FileStore) -> AbstractContextManager[None]:
    """Check the location, and lock a directory. In a bucket, conditional writes keep a second archiver out."""
    if isinstance(store, LocalStore):
        return _locked(store.directory)
    _require_archive(store)
    return nullcontext()


@contextmanager
def _locked(directory: Path) -> Iterator[None]:
    """Create and lock the archive's directory, and delete the unfinished files of a crash. Raises BackupError."""
    try:
        if not exists(directory):
            directory.mkdir(PRIVATE, parents=True)
            sync(directory.absolute().parent)
        _require_archive(LocalStore(directory))
        lock = Lock(directory, "archiver")
        for path in matching(directory, f"*.*{UNFINISHED}"):
            if number_of(path.name.rsplit(".", 2)[0]) is not None:
                path.unlink()
    except WrongDirectoryError as error:
        raise BackupError(str(error)) from None
    except OSError as error:
        raise BackupError(f"Cannot write {directory}: {reason_of(error)}.") from None
    try:
        yield
    finally:
        lock.release()


def _require_archive(store: FileStore) -> None:
    names = {each.name for each in store.files() if not each.name.endswith(UNFINISHED)} - {"lost+found", LOCK}
    if names and all(number_of(name) is None for name in names):
        raise BackupError(f"{store.describe()} is neither empty nor an archive; use a new directory.")
