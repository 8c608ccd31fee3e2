"""`typed-raft watch`: every change of keys, in the order of the log, whichever node can tell it."""

import argparse
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Final

import hiredis
import msgspec

from cluster.address import Address
from cluster.asking import Access, Asking
from cluster.errors import ClusterError
from cluster.status import access_from, add_access, facts_of
from util.exit_codes import exit_code_of

BLOCK_MS: Final = 2000
"""A node answers by then, also when nothing has changed: so a dead one shows."""
AGAIN_S: Final = 0.2


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """What the entry `index` of the log has made of a key; None: of all keys of the database, which are gone."""

    index: int
    key: str | None
    type: str
    """As TYPE has it; `none` when there is no such key any more."""
    ends_ms: int
    """When it ends, in milliseconds since 1970; -1 when it does not."""
    what: object
    """A text, or the fields, members or elements that have changed, each with what it holds now."""


class NotKeptError(ClusterError):
    """No node that can be asked still knows what has changed behind that index."""


class Watcher:
    """Gives each change once, and goes on at another node when one is lost.

    `since` is the last entry whose changes are known: keep it, to go on from there another day. `say` is told why
    nothing can change now, in the middle of a sentence, and once.
    """

    def __init__(
        self,
        address: Address,
        access: Access,
        *,
        prefix: str = "",
        since: int | None = None,
        db: int = 0,
        say: Callable[[str], object] = lambda _: None,
    ) -> None:
        """Raises ClusterError when that node cannot be asked."""
        self._access: Final = access
        self._prefix: Final = prefix
        self._db: Final = db
        self._say: Final = say
        self._said = ""
        self._places = [address]
        with closing(self._connected(address)) as asking:
            others = (each.split("=", 1)[1] for each in facts_of(asking)["members"].split(","))
            self._places += [place for place in map(Address.parse, others) if place != address]
            self.since = self._now(asking) if since is None else since

    def _connected(self, address: Address) -> Asking:
        asking = Asking(address, self._access)
        if self._db and isinstance(refusal := asking.ask("SELECT", str(self._db)), hiredis.ReplyError):
            asking.close()
            raise ClusterError(f"Database {self._db} cannot be watched: {refusal}.")
        return asking

    def _now(self, asking: Asking) -> int:
        said = asking.ask("CHANGES", "$")
        if not isinstance(said, list):
            raise ClusterError(f"This node tells no changes: {said}.")
        return int(said[0])

    def changes(self) -> Iterator[Change]:
        """All that change from now on; raises NotKeptError."""
        refused: dict[Address, str] = {}
        lost: set[Address] = set()
        while True:
            address = self._places[0]
            try:
                with closing(self._connected(address)) as asking:
                    lost.clear()
                    while True:
                        before = self.since
                        for change in self._next(asking):
                            refused.clear()
                            yield change
                        self._tell("" if self.since > before else facts_of(asking).get("missing", ""))
            except NotKeptError as error:
                refused[address] = str(error)
                if len(refused) == len(self._places):
                    raise
            except ClusterError as error:
                lost.add(address)
                if len(lost) == len(self._places):
                    self._tell(f"no node can be asked: {error}".removesuffix("."))
                time.sleep(AGAIN_S)
            self._places.append(self._places.pop(0))

    def _tell(self, why: str) -> None:
        """Nothing can change because of this; empty when that is over."""
        if why and not self._said:
            self._say(why)
        self._said = why

    def _next(self, asking: Asking) -> Iterator[Change]:
        """Those of the next entries, of which all are told when `since` is moved on."""
        said = asking.ask("CHANGES", str(self.since), "PREFIX", self._prefix, "BLOCK", str(BLOCK_MS))
        if isinstance(said, hiredis.ReplyError):
            raise NotKeptError(str(said).removeprefix("ERR ").capitalize() + ".")
        if not isinstance(said, list):
            raise ClusterError(f"This node tells no changes: {said}.")
        last, found = said
        for index, key, type_, ends_ms, what in found:
            yield Change(index=index, key=key, type=type_, ends_ms=ends_ms, what=what)
        self.since = last


def main(arguments: list[str]) -> int:
    """1 when the index is not kept any more, 2 when the node cannot be asked, 130 after Ctrl-C, 141 without reader."""
    parsed = _parser().parse_args(arguments)

    def do() -> int:
        """Watch until there is nothing to be had any more."""
        access, address = access_from(parsed), Address.parse(parsed.address)
        watcher = Watcher(address, access, prefix=parsed.prefix, since=parsed.since, db=parsed.db, say=_say)
        try:
            for change in watcher.changes():
                sys.stdout.write(f"{msgspec.json.encode(change).decode() if parsed.json else _line(change)}\n")
                sys.stdout.flush()
        except NotKeptError as error:
            sys.stderr.write(f"{error}\n")
        return 1

    return exit_code_of(do, ClusterError)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="typed-raft watch",
        description="Every change of the keys that begin with PREFIX, once, in the order of the log.",
        epilog="Each line begins with the index of its entry in the log, which may have several. --since goes on "
        "behind it, at any node. Exit code: 1 when what follows is not kept any more, 2 when the node cannot be asked.",
    )
    parser.add_argument("address", metavar="HOST:PORT", help="any node; when it is lost, the others are asked")
    parser.add_argument("prefix", metavar="PREFIX", nargs="?", default="", help="default: all keys")
    parser.add_argument("--since", metavar="INDEX", type=int, help="go on behind this entry of the log (default: now)")
    parser.add_argument("--db", metavar="N", type=int, default=0, help="the database (default: 0)")
    parser.add_argument("--json", action="store_true", help="a line of JSON for each change, for programs")
    add_access(parser)
    return parser


def _say(why: str) -> None:
    sys.stderr.write(f"Waiting: {why}.\n")


def _line(change: Change) -> str:
    """`1478 greeting "hello"`."""
    key = "(all keys)" if change.key is None else _quoted(change.key)
    if change.type == "none":
        return f"{change.index} {key} is gone"
    ends = "" if change.ends_ms < 0 else f" until {change.ends_ms}"
    return f"{change.index} {key} {change.type}{ends} {_quoted(change.what)}"


def _quoted(what: object) -> str:
    return msgspec.json.encode(what).decode()
