"""Formatting of a record as one timeline line with columns for time, replica, actor, kind and details."""

import os
import re
from collections.abc import Mapping
from functools import cache
from typing import Final, TextIO

import msgspec

from audit.reading.files import trail_file
from audit.reading.records import Did, Event, Fields, Located, Took
from audit.timeline.describe import Relevant, describe_record, everything
from audit.timeline.filter import actor_of
from util.terminal import as_text

_WHAT_WIDTH: Final = 22
"""Width of the kind column, set by the longest common value, `sends append_accepted`."""

_ACTOR_WIDTH: Final = 15
_PLACE_WIDTH: Final = len("0001.jsonl:12345")
_DELIVERY_WIDTH: Final = len("0001/socket_reader/1234")
_CONTROL_CHARACTERS: Final = re.compile("[\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
"""Control and bidirectional characters that JSON may contain unescaped but a terminal would interpret."""

_NODE_COLOURS: Final = (36, 33, 35, 32, 34, 96, 93, 95, 92, 94)
_WARNING: Final = 31
_DIM: Final = 2
_BOLD: Final = 1


class Painter:
    """Optional ANSI colouring of text, with a separate colour for each replica."""

    def __init__(self, *, coloured: bool) -> None:
        self._coloured: Final = coloured
        self._nodes: Final[dict[str, int]] = {}

    def painted(self, text: str, code: int) -> str:
        """Return `text` with the ANSI colour or style `code`, or unchanged if colours are off."""
        return f"\x1b[{code}m{text}\x1b[0m" if self._coloured else text

    def of_node(self, node: str, text: str) -> str:
        """Return `text` in the colour assigned to the replica `node`."""
        code = self._nodes.setdefault(node, _NODE_COLOURS[len(self._nodes) % len(_NODE_COLOURS)])
        return self.painted(text, code)


def wants_colours(output: TextIO, environment: Mapping[str, str]) -> bool:
    """Return True if `output` is a terminal, NO_COLOR is not set (no-color.org) and TERM is not `dumb`."""
    return output.isatty() and not environment.get("NO_COLOR") and environment.get("TERM") != "dumb"


def painter_for(output: TextIO) -> Painter:
    """Return a Painter that uses colours only if `output` and the environment allow them."""
    return Painter(coloured=wants_colours(output, os.environ))


def line_of(
    located: Located,
    content: object,
    at: float,
    painter: Painter,
    relevant: Relevant = everything,
    remark: str = "",
    *,
    of_machine: bool = False,
) -> str:
    """Format a record written at `at` seconds on the run's timeline, followed by `remark`.

    Text from third-party replicas is escaped, so it cannot break the line or control the terminal.
    """
    record = located.record
    what, essentials = describe_record(record, content, relevant, of_machine=of_machine)
    essentials = one_line(f"{essentials}{remark}")
    name = name_of(located)
    shown = f"{one_line(what):<{_WHAT_WIDTH}}"
    if isinstance(record, Event):
        shown = painter.painted(shown, _WARNING if record.level in {"warning", "error", "critical"} else _BOLD)
    line = (
        f"{painter.painted(f'{at:10.6f}', _DIM)}  {painter.of_node(record.node, f'{name:<4}')}  "
        f"{actor_of(record):<{_ACTOR_WIDTH}}  {shown}  {essentials}"
    )
    return line.rstrip()


def one_line(text: str) -> str:
    """Escape newlines and terminal control characters in untrusted text."""
    return as_text(text).replace("\n", "\\n")


def name_of(located: Located) -> str:
    """Return the name of a record's trail: the replica id, with the incarnation number after a restart (`0001.2`)."""
    return _name_in(located.file) or located.record.node


@cache
def _name_in(file_name: str) -> str:
    file = trail_file(file_name)
    if file is None:
        return ""
    return file.node if file.incarnation == 1 else f"{file.node}.{file.incarnation}"


def place_of(located: Located) -> str:
    """Format a record's `FILE:LINE` and delivery id as two columns. Both are valid arguments of `state --at`."""
    record = located.record
    name = _name_in(located.file)
    delivery = f"{name}/{record.actor}/{record.n}" if name and isinstance(record, Took | Did) else ""
    return f"{located.place:<{_PLACE_WIDTH}}  {delivery:<{_DELIVERY_WIDTH}}"


def json_of(located: Located) -> str:
    """Return the record as JSON, as stored in the trail but with a `place` field instead of the checksum."""
    record = located.record
    encoded = msgspec.json.encode(_flat(record) if isinstance(record, Event) else record)
    text = _CONTROL_CHARACTERS.sub(lambda found: f"\\u{ord(found[0]):04x}", encoded[:-1].decode())
    return f'{text},"place":"{located.place}"}}'


def _flat(event: Event) -> Fields:
    """Return an event as a flat dict, with its specific fields next to the common ones."""
    fields: Fields = msgspec.to_builtins(event)
    fields.pop("fields")
    return fields | event.fields
