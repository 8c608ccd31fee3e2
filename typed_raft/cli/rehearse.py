"""`typed-raft rehearse`: read the stored objects as changed classes would, before those are deployed."""

import argparse
import os
import sys
import time
from collections.abc import Iterator
from contextlib import redirect_stdout
from typing import Final

from kvstore.keyspace.records import HASH, SORTED_SET
from protocol.net.errors import ClusterError
from protocol.objects import DUE, KEY_PREFIX, MAP_SEPARATOR, ORDER_SUFFIX, object_of
from protocol.resp.constants import DATABASES
from server.backup.export import Export
from server.backup.format import BackupError
from typed_raft.archive.locations import S3_HELP
from typed_raft.cli.backup import NICENESS
from typed_raft.cli.configuration import parse_client_arguments
from typed_raft.cli.connecting import add_access
from typed_raft.cli.export import open_source
from typed_raft.cli.progress import ProgressBar
from typed_raft.cli.restore import announce_scratch
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.rehearsal.effects import Effect, Kind
from typed_raft.objects.rehearsal.refusals import Reason
from typed_raft.objects.rehearsal.stored import StoredObject
from typed_raft.objects.rehearsal.trial import SLOW_S, Rehearsal
from typed_raft.objects.worker.process import describe_import_error, load_as_worker
from typed_raft.objects.worker.sources import Sources
from util.arguments import ArgumentParser
from util.exit_codes import exit_code_of
from util.terminal import as_line
from util.wording import counted

_VALUES_PER_UPDATE: Final = 100

_EFFECTS: Final = {
    Kind.CONVERTED: ("~", "converted"),
    Kind.DROPPED: ("-", "dropped"),
    Kind.FILLED: ("+", "filled with the default"),
    Kind.HIDDEN: ("?", "stored but no longer declared"),
    Kind.RENAMED: (">", "renamed to {}"),
    Kind.MOVED: (">", "moved to a Map"),
    Kind.INVALID: ("!", "violating a constraint ({})"),
    Kind.SLOW: ("!", f"taking {SLOW_S * 1000:.0f} ms or more to convert"),
}
"""The sign and the words of each kind of line in the plan."""
_REASONS: Final = {Reason.READ: "", Reason.REPLACE: " cannot be replaced", Reason.DEFAULT: " would not be converted"}


class _Exported(StoredObject):
    """An object in a backup."""

    def __init__(self, export: Export, db: int, key: str) -> None:
        self._export, self._db, self._key = export, db, key
        self._counts: Final[dict[str, int | None]] = {}
        self._now_ms: Final = time.time_ns() // 1_000_000

    def _key_of(self, field: str) -> str:
        return self._key + MAP_SEPARATOR + field if field else self._key

    def count(self, field: str) -> int | None:
        if field not in self._counts:
            key, code = self._key_of(field), SORTED_SET if field == DUE or field.endswith(ORDER_SUFFIX) else HASH
            is_live = self._export.is_live(self._db, key, self._now_ms)
            self._counts[field] = self._export.size(self._db, key, code) if is_live else 0
        return self._counts[field]

    def get(self, field: str, name: str) -> str | None:
        return self._export.member(self._db, self._key_of(field), name) if self.count(field) else None

    def entries(self, field: str) -> Iterator[tuple[str, str]]:
        return self._export.members(self._db, self._key_of(field)) if self.count(field) else iter(())


def _objects_in(export: Export) -> Iterator[tuple[str, StoredObject]]:
    """Yield each object at the first of its keys."""
    for db in range(DATABASES):
        for key in export.names(db, KEY_PREFIX):
            if (owner := object_of(key)) is not None and (
                key == owner
                or (export.record(db, owner) is None and key == next(export.names(db, owner + MAP_SEPARATOR)))
            ):
                yield owner, _Exported(export, db, owner)


def main(arguments: list[str]) -> int:
    """Run `rehearse`. Exit code 0 if the classes can use everything, 1 if not, and 2 if the check has failed."""
    parsed = parse_client_arguments(_parser(), arguments, is_read_only=True)
    parsed.until = None
    if hasattr(os, "nice"):
        os.nice(NICENESS)  # a node on this machine has priority

    def do() -> int:
        with redirect_stdout(sys.stderr):  # for what the user's code prints
            rehearsal, moment = _rehearse(parsed)
        if not rehearsal.objects:
            raise ObjectError(f"Nothing was tried: {parsed.address} has no objects, up to entry {moment}.")
        if effects := rehearsal.effects:
            lines = (line for each in effects for line in _lines_of(each, with_values=parsed.examples))
            sys.stdout.write("Plan:\n" + "".join(f"  {as_line(line)}\n" for line in lines) + "\n")
        elif not rehearsal.refusals:
            sys.stdout.write("Plan: no stored value changes.\n")
        for each in rehearsal.refusals:
            what = counted(each.count, each.unit) + _REASONS[each.reason]
            head = f"{'Warning: ' * each.is_warning}{each.place}: {what}, for example in {each.key}"
            sys.stdout.write(as_line(head) + "\n")
            sys.stdout.write("".join(f"  {line}\n" for line in each.example.splitlines()) + "\n")
        read = f"{counted(rehearsal.values, 'value')} and {counted(rehearsal.timers, 'pending timer')}"
        count = sum(not each.is_warning for each in rehearsal.refusals)
        verdict = counted(count, "refusal") if count else "no refusals"
        sys.stdout.write(f"Read {read} of {counted(rehearsal.objects, 'object')}, up to entry {moment}: {verdict}.\n")
        return int(bool(count))

    return exit_code_of(do, ClusterError, BackupError, ObjectError)


def _lines_of(effect: Effect, *, with_values: bool) -> Iterator[str]:
    sign, words = _EFFECTS[effect.kind]
    what = f"{counted(effect.count, 'value')}{' in timers' * (effect.unit == 'timer')} {words.format(effect.detail)}"
    where = effect.key if effect.entry is None else f"{effect.key}, key {effect.entry or '""':.100}"
    yield f"{sign} {effect.place}: {what}, for example in {where}"
    if with_values and (effect.before or effect.after):
        yield f"    before: {effect.before or '(no value)'}"
        yield f"    after:  {effect.after or '(no value)'}"


def _rehearse(parsed: argparse.Namespace) -> tuple[Rehearsal, str]:
    try:
        classes = load_as_worker(parsed.objects, Sources())
    except (Exception, SystemExit) as error:  # noqa: BLE001  # the user's module may raise anything
        raise ObjectError(f"Cannot load --objects {parsed.objects}: {describe_import_error(error)}.") from None
    announce_scratch()
    with ProgressBar() as progress, open_source(parsed, progress) as (export, moment):

        def show() -> None:
            if not (done := rehearsal.values + rehearsal.timers) % _VALUES_PER_UPDATE:
                progress.show_count("Reading values and timers", done)

        rehearsal = Rehearsal(classes, show)
        for key, stored in _objects_in(export):
            rehearsal.read(key, stored)
    return rehearsal, moment


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog="typed-raft rehearse",
        description="Try changed classes before you deploy them. The command reads every stored value and pending "
        "timer of the replicated objects as the new code would, and checks that the new code could overwrite each "
        "value. It prints a plan of the values that will be converted, dropped or filled with a default, and lists "
        "what the new code would refuse. Nothing is written, and clients are served meanwhile. The data is read like "
        "a backup, and sorted in a temporary file under $TMPDIR.",
        epilog="The command runs your migrations, validators and __post_init__ methods in its own process, but calls "
        f"no method of a replicated object. {S3_HELP} Exit code: 1 if the new code would refuse something or lacks a "
        "stored class, or if a Convert migration has no former_default and some records lack the field that it "
        "converts; 2 if the check failed or found no objects. A skipped record is only a warning if that Convert is "
        "already deployed. So is a deleted field that keeps values from being overwritten, if the deletion is already "
        "deployed, is a rollback, or comes with a higher version of the class. The plan and warnings do not affect "
        "the exit code.",
    )
    parser.add_argument(
        "address",
        metavar="SOURCE",
        help="HOST:PORT,... of one or more nodes, or an archive or a backup: a path or s3://BUCKET/KEY",
    )
    parser.add_argument(
        "--objects", metavar="MODULE,...", required=True, help="the new code, as for 'typed-raft start --objects'"
    )
    parser.add_argument(
        "--examples",
        action="store_true",
        help="under each line of the plan, show one value before and after the change, with secrets masked",
    )
    add_access(parser)
    return parser
