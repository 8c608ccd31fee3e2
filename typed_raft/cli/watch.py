"""`typed-raft watch`: print the changes to keys, in log order."""

import argparse
import json
import re
import sys
from collections.abc import Iterator
from dataclasses import fields
from typing import Final

import msgspec

from protocol.feed_cursor import parse_cursor
from protocol.net.errors import ClusterError
from typed_raft.admin.watcher import (
    Change,
    Checkpoint,
    NotKeptError,
    Watcher,
)
from typed_raft.cli.configuration import parse_client_arguments
from typed_raft.cli.connecting import add_access, add_addresses, node_from
from util.arguments import ArgumentParser
from util.exit_codes import exit_code_of

_ESCAPED_BYTE: Final = re.compile(r"[\udc80-\udcff]")
"""The surrogate escape by which `NodeClient` represents a byte that is not valid UTF-8."""


def main(arguments: list[str]) -> int:
    """Run `watch`. Exit code 1 if the position is refused, 2 if the node is unusable, 130 on Ctrl-C, 141 on SIGPIPE."""
    parsed = parse_client_arguments(_parser(), arguments, is_read_only=True)

    def do() -> int:
        """Print changes until no node can resume the feed at the position reached, and then return exit code 1."""
        address, access, others = node_from(parsed)
        if parsed.is_default_address and parsed.prefix:  # the prefix may be an address that lacks its port
            sys.stderr.write(f"Watching the keys that start with {parsed.prefix!r} at {address}.\n")
        watcher = Watcher(
            address,
            access,
            prefix=parsed.prefix,
            since=parsed.since if isinstance(parsed.since, int) else None,
            cursor=parsed.since if isinstance(parsed.since, str) else None,
            initial=parsed.initial,
            db=parsed.db,
            say=_say,
            others=others,
        )
        try:
            for event in _printed(watcher.events(), initial=parsed.initial, checkpoints=parsed.checkpoints):
                sys.stdout.write(f"{_json_line(event) if parsed.json else _line(event)}\n")
                sys.stdout.flush()
        except NotKeptError as error:
            hint = "" if str(error).startswith("NOPERM") else "To start again from the current state, use --initial.\n"
            sys.stderr.write(f"{error}\n{hint}")
        return 1

    return exit_code_of(do, ClusterError)


def _printed(
    events: Iterator[Change | Checkpoint], *, initial: bool, checkpoints: bool
) -> Iterator[Change | Checkpoint]:
    """Filter the events to print: all changes, and either all checkpoints or the one that ends the initial state."""
    for event in events:
        if isinstance(event, Change) or checkpoints:
            yield event
        elif initial and event.complete:
            initial = False
            yield event


def _position(text: str) -> int | str:
    """Parse a cursor, or the start of the log. Any other index could be that of another cluster's log."""
    if parse_cursor(text) is not None:
        return text
    if text == "0":
        return 0
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"{text!r} is not a cursor; --checkpoints prints them")
    raise argparse.ArgumentTypeError(
        f"an index does not identify its cluster. Use a cursor that --checkpoints has printed, or {text}-0-CLUSTER "
        "with the 8 digits that 'typed-raft status' showed for the cluster of that index"
    )


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog="typed-raft watch",
        description="Print the changes to the keys that start with PREFIX, in log order. Concurrent writes can share "
        "a log entry, and only the last state of each key in that entry is printed.",
        epilog="Each line begins with the index of its log entry, so several lines can have the same index. A byte "
        "that is not valid UTF-8 is shown as \\xNN. With --json, a key or value that contains such a byte is shown as "
        '{"base64":"..."}. Exit code: 1 when the position is no longer kept or belongs to another cluster, 2 when the '
        "node cannot be queried.",
    )
    add_addresses(parser)
    parser.add_argument("prefix", metavar="PREFIX", nargs="?", default="", help="key prefix (default: all keys)")
    start = parser.add_mutually_exclusive_group()
    start.add_argument(
        "--since",
        metavar="POSITION",
        type=_position,
        help="a cursor that --checkpoints has printed, to resume there; or 0 for the start of the log (default: now)",
    )
    start.add_argument(
        "--initial", action="store_true", help="first print the current state, and a checkpoint when it is complete"
    )
    parser.add_argument("--checkpoints", action="store_true", help="print a cursor for --since after each batch")
    parser.add_argument("--db", metavar="N", type=int, default=0, help="database number (default: 0)")
    parser.add_argument("--json", action="store_true", help="print one line of JSON per change")
    add_access(parser)
    return parser


def _say(why: str) -> None:
    sys.stderr.write(f"Waiting: {why}.\n")


def _line(change: Change | Checkpoint) -> str:
    """Format an event, such as `1478 "greeting" string "hello"` or `1478 (complete) 1478-3-9f2c01ab`."""
    if isinstance(change, Checkpoint):
        return f"{change.index} ({'complete' if change.complete else 'incomplete'}) {change.cursor}"
    key = "(all keys)" if change.key is None else _quoted(change.key)
    if change.type == "none":
        return f"{change.index} {key} is gone"
    ends = "" if change.ends_ms < 0 else f" until {change.ends_ms}"
    return f"{change.index} {key} {change.type}{ends} {_quoted(change.what)}"


def _is_binary(text: str) -> bool:
    """Return True if the bytes of a key or value are not valid UTF-8. Recognizing ASCII takes no scan."""
    return not text.isascii() and _ESCAPED_BYTE.search(text) is not None


def _quoted(what: object) -> str:
    """Format a key or value as JSON, but with `\\xNN` for each byte that is not valid UTF-8."""
    if isinstance(what, list):
        return f"[{','.join(map(_quoted, what))}]"
    if not (isinstance(what, str) and _is_binary(what)):
        return msgspec.json.encode(what).decode()
    text = json.dumps(what, ensure_ascii=False)  # unlike msgspec, it accepts surrogates
    return _ESCAPED_BYTE.sub(lambda found: f"\\x{ord(found[0]) & 0xFF:02x}", text)


def _json_line(event: Change | Checkpoint) -> str:
    values = {each.name: _lossless(getattr(event, each.name)) for each in fields(event)}
    return msgspec.json.encode(values).decode()


def _lossless(what: object) -> object:
    """Replace each string that is not valid UTF-8 by `{"base64": ...}`, as `typed-raft export` does."""
    if isinstance(what, list):
        return [_lossless(each) for each in what]
    if isinstance(what, str) and _is_binary(what):
        return {"base64": what.encode(errors="surrogateescape")}
    return what
