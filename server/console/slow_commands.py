"""The console's page of slow commands: the slow logs of all members, merged."""

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from http import HTTPStatus
from typing import Final

import msgspec

from server.console.keys import PREVIEW_BYTES
from server.console.store_client import ConsoleError, Reply, StoreClient
from server.console.text import shown_on_one_line

ROWS_MAX: Final = 100
THREADS_MAX: Final = 8


class SlowCommand(msgspec.Struct, frozen=True, kw_only=True):
    """An entry of a member's slow log."""

    node: str
    unix_s: int
    duration_us: int
    words: Sequence[str]
    client: str


class SlowCommands(msgspec.Struct, frozen=True, kw_only=True):
    """The newest slow commands, and for each member whose log is missing, the reason."""

    rows: Sequence[SlowCommand]
    failures: Mapping[str, str]
    has_arguments: bool


def slow_commands(
    nodes: Sequence[str], connect: Callable[[str], AbstractContextManager[StoreClient]], *, with_arguments: bool
) -> SlowCommands:
    """Read the slow logs of `nodes`. Without `with_arguments`, only the names of the commands are kept."""
    failures: dict[str, str] = {}

    def read(node: str) -> list[SlowCommand]:
        try:
            with connect(node) as client:
                entries = client.call("SLOWLOG", "GET", ROWS_MAX)
        except ConsoleError as error:
            if error.status is not HTTPStatus.SERVICE_UNAVAILABLE:
                raise
            failures[node] = str(error)
            return []
        return [_row(node, entry, with_arguments=with_arguments) for entry in entries]

    with ThreadPoolExecutor(THREADS_MAX) as pool:
        rows = [row for found in pool.map(read, nodes) for row in found]
    rows.sort(key=lambda row: -row.unix_s)
    return SlowCommands(rows=rows[:ROWS_MAX], failures=dict(sorted(failures.items())), has_arguments=with_arguments)


def _row(node: str, entry: Reply, *, with_arguments: bool) -> SlowCommand:
    _, unix_s, duration_us, words, address, name = entry
    return SlowCommand(
        node=node,
        unix_s=unix_s,
        duration_us=duration_us,
        words=[shown_on_one_line(word, PREVIEW_BYTES) for word in (words if with_arguments else words[:1])],
        client=shown_on_one_line(f"{address} {name}".strip(" "), PREVIEW_BYTES),
    )
