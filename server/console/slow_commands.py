"""The console's page of slow commands: the slow logs of all members, merged."""

import re
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from http import HTTPStatus
from typing import Final

import msgspec
from msgspec.structs import replace

from kvstore.commands.scripting.objects import OCALLS
from server.console.keys import PREVIEW_BYTES
from server.console.store_client import ConsoleError, Reply, StoreClient
from server.console.text import shown_on_one_line

ENTRIES_MAX: Final = 500
"""Maximum entries that are read of one log. It exceeds the log's default length: a cause is older than its waiters."""

THREADS_MAX: Final = 8
CLOCKS_APART_S: Final = 2
"""Seconds by which the times of two members' entries for one call may differ, besides the call's duration."""


class SlowCommand(msgspec.Struct, frozen=True, kw_only=True):
    """An entry of a member's slow log. `method_us` is the part of the duration in which an object's method ran."""

    node: str
    unix_s: int
    duration_us: int
    words: Sequence[str]
    client: str
    method_us: int | None = None


class Cut(msgspec.Struct, frozen=True, kw_only=True):
    """The number of commands that a member has logged since its log was reset, and that are older than those listed."""

    count: int
    read_max: int | None
    """`ENTRIES_MAX` if that has cut the list; None if `slowlog-max-len` has."""


class SlowCommands(msgspec.Struct, frozen=True, kw_only=True):
    """The slow commands, newest first, and for each member whose log is missing, the reason."""

    rows: Sequence[SlowCommand]
    failures: Mapping[str, str]
    omitted: Mapping[str, Cut]
    has_arguments: bool


def slow_commands(
    nodes: Sequence[str], connect: Callable[[str], AbstractContextManager[StoreClient]], *, with_arguments: bool
) -> SlowCommands:
    """Read the slow logs of `nodes`. Without `with_arguments`, only the names of the commands are kept.

    Raises ConsoleError if no log can be read.
    """
    failures: dict[str, str] = {}
    omitted: dict[str, Cut] = {}

    def read(node: str) -> list[SlowCommand]:
        try:
            with connect(node) as client:
                entries = client.call("SLOWLOG", "GET", ENTRIES_MAX)
                first_id = _reset_id(client.call("INFO", "stats"))
        except ConsoleError as error:
            if error.status is not HTTPStatus.SERVICE_UNAVAILABLE:
                raise
            failures[node] = str(error)
            return []
        if entries and (count := entries[-1][0] - first_id) > 0:
            omitted[node] = Cut(count=count, read_max=ENTRIES_MAX if len(entries) == ENTRIES_MAX else None)
        return [_row(node, entry) for entry in entries]

    with ThreadPoolExecutor(THREADS_MAX) as pool:
        rows = _with_each_method_once([row for found in pool.map(read, nodes) for row in found])
    if len(failures) == len(nodes):
        reasons = (f"Node {node}: {reason}" for node, reason in sorted(failures.items()))
        raise ConsoleError("\n".join(("No slow log can be read.", *reasons)))
    rows.sort(key=lambda row: (-row.unix_s, -row.duration_us))
    if not with_arguments:
        rows = [replace(row, words=row.words[:1]) for row in rows]
    return SlowCommands(
        rows=rows,
        failures=dict(sorted(failures.items())),
        omitted=dict(sorted(omitted.items())),
        has_arguments=with_arguments,
    )


def _reset_id(info: str) -> int:
    """Return the ID with which a slow log has begun. A member of an earlier release does not tell."""
    found = re.search(r"^slowlog_reset_id:(\d+)", info, re.MULTILINE)
    return int(found[1]) if found else 0


def _with_each_method_once(rows: Sequence[SlowCommand]) -> list[SlowCommand]:
    """Join the leader's entry for a slow method with the entry for its call, which the client's node has logged."""
    methods = [row for row in rows if row.client == "method"]
    joined = []
    for row in (row for row in rows if row.client != "method"):
        candidates = methods if row.words[0].lower() in OCALLS else ()
        method = next((each for each in candidates if _is_call_of(row, each)), None)
        if method is not None:
            methods.remove(method)
        joined.append(row if method is None else replace(row, words=method.words, method_us=method.duration_us))
    return joined + methods


def _is_call_of(call: SlowCommand, method: SlowCommand) -> bool:
    """Compare `OCALL KEY METHOD [ARGUMENTS]` with `CLASS.METHOD KEY ARGUMENTS`."""
    name, key, arguments = method.words
    words = [key, name.rpartition(".")[2], arguments]
    return (
        call.words[1:] in (words, words[:2])
        and call.duration_us >= method.duration_us
        and abs(call.unix_s - method.unix_s) <= call.duration_us / 1e6 + CLOCKS_APART_S
    )


def _row(node: str, entry: Reply) -> SlowCommand:
    _, unix_s, duration_us, words, address, name = entry
    return SlowCommand(
        node=node,
        unix_s=unix_s,
        duration_us=duration_us,
        words=[shown_on_one_line(word, PREVIEW_BYTES) for word in words],
        client=shown_on_one_line(f"{address} {name}".strip(" "), PREVIEW_BYTES),
    )
