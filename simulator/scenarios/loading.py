"""Loading of configuration files, with a one-sentence error message for an invalid one.

Variations that editors and other programs introduce are accepted: a byte-order mark, and `5.0` for 5.
"""

import json
import re
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Final, get_args

import msgspec

from simulator.scenarios.config import Clocks, Config
from simulator.scenarios.events import CORRUPTIONS, EVENT_TYPES, DiskRow, SlowActor, UnseatWay
from simulator.scenarios.limits import problems
from util.arguments import closest
from util.json_errors import unpaired_surrogate
from util.text_files import text_of

FILE_BYTES_MAX: Final = 1_000_000
_KINDS: Final = {
    "int": "a whole number",
    "float": "a number",
    "str": "a string",
    "bool": "true or false",
    "object": "an object",
    "array": "a list",
    "null": "null",
}
_SHAPE: Final = re.compile(r"Expected `(?P<wanted>[^`]+)`(?P<size> of length \d+)?(, got `(?P<got>[^`]+)`)?")
_PATH: Final = re.compile(r" - at `\$\.?(?P<path>[^`]*)`$")
_MISSING: Final = re.compile(r"Object missing required field `(?P<field>[^`]+)`")
_UNKNOWN: Final = re.compile(r"Object contains unknown field `(?P<field>[^`]+)`")
_VALUE: Final = re.compile(r"Invalid (enum )?value (?P<value>.+)")
_WHOLE: Final = re.compile(r'("(?:[^"\\]|\\.)*")|(?<![\d.eE+-])(-?\d+)\.0+(?![\d.eE])')
"""Matches a JSON string, or a number with a zero fraction such as `5.0`."""
_ANY_VARIABLE: Final = "`$.environment[...]`"
_WORDS: Final[dict[str, tuple[str, ...]]] = {
    "direction": ("send_only", "receive_only"),
    "clocks": get_args(Clocks),
    "storage": ("memory", "synced"),
    "way": get_args(UnseatWay),
    "actor": get_args(SlowActor),
    "row": get_args(DiskRow),
}
"""The allowed values of each enumerated field, for error messages."""

_SHOWN_FIELDS: Final = 10
_KEY_CHARACTERS: Final = 40

_BYTE: Final = re.compile(r" \(byte (?P<offset>\d+)\)$")
_CONTEXT_CHARACTERS: Final = 20
_CAUSES: Final = (
    (re.compile(r"//|/\*|#"), "has a comment, which JSON does not allow"),
    (re.compile(r"```|~~~"), "is Markdown around the configuration"),
    (re.compile("['\u2018-\u201f\u00ab\u00bb]"), 'has quotation marks other than "'),
    (re.compile(r"(?i:nan|infinity|none|null|true|false|undefined)\b"), "has `{}`, which is not a JSON value"),
)


class RepeatedKeyError(Exception):
    """A key occurs twice in one JSON object; `key` is shortened and escaped for display."""

    def __init__(self, key: str) -> None:
        super().__init__(key)
        self.key = _shown(key)


def ignored_fields(text: str) -> tuple[str, ...]:
    """Return the unknown top-level fields for display, each with a spelling suggestion if there is one.

    `text` is a JSON object. Raises `RepeatedKeyError` if any object in it has a duplicate key, and `RecursionError` if
    it is nested too deeply.
    """
    fields = json.loads(text, object_pairs_hook=_once, parse_int=str, parse_float=str)
    unknown = [field for field in fields if field not in Config.__struct_fields__]
    shown = tuple(_remark(field) for field in unknown[:_SHOWN_FIELDS])
    return (*shown, f"{len(unknown) - _SHOWN_FIELDS} more fields") if len(unknown) > _SHOWN_FIELDS else shown


def _once(pairs: list[tuple[str, object]]) -> dict[str, object]:
    """Build a dict from the pairs of a JSON object; raises `RepeatedKeyError` on a duplicate key."""
    for key, count in Counter(key for key, _ in pairs).items():
        if count > 1:
            raise RepeatedKeyError(key)
    return dict(pairs)


def _remark(field: str) -> str:
    near = closest(field, Config.__struct_fields__)
    return f"`{_shown(field)}`" + (f"; did you mean `{near}`?" if near else "")


def _shown(key: str) -> str:
    """Escape and shorten an arbitrary key, so that it fits on one line."""
    return repr(key[:_KEY_CHARACTERS])[1:-1] + ("..." if len(key) > _KEY_CHARACTERS else "")


class ConfigError(Exception):
    """An invalid configuration; the message states the problem, its location and the allowed values."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Loaded:
    """A loaded configuration, and the fields of its file that this simulator ignores."""

    config: Config
    ignored: tuple[str, ...] = ()
    """Unknown top-level fields for display, each with a spelling suggestion if there is one."""


def load(path: Path) -> Loaded:
    """Read a configuration file, or raise `ConfigError`."""
    try:
        size = path.stat().st_size
        if size > FILE_BYTES_MAX:
            raise ConfigError(f"{path}: the file has {size} bytes; the maximum is {FILE_BYTES_MAX}.")
        content = path.read_bytes()
    except OSError as error:
        reason = (error.strerror or "it cannot be read").lower()
        raise ConfigError(f"{path}: the file cannot be read: {reason}.") from None
    return parse(content, str(path))


def parse(content: bytes, name: str) -> Loaded:
    """Decode and validate a configuration; `name` identifies it in error messages."""
    try:
        text = _WHOLE.sub(lambda found: found[1] or found[2], text_of(content))
    except UnicodeDecodeError as error:
        raise ConfigError(f"{name}: byte {error.start} is not UTF-8; a configuration is JSON in UTF-8.") from None
    try:
        config = msgspec.json.decode(text, type=Config)
        ignored = ignored_fields(text)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{name}: {_sentence(_with_variable(str(error), text))}") from None
    except msgspec.DecodeError as error:
        causes = filter(None, (cause_of(text, str(error)), unpaired_surrogate(text)))
        raise ConfigError(f"{name}: the file is not JSON: {'; '.join(causes)}.") from None
    except RepeatedKeyError as error:
        raise ConfigError(f"{name}: `{error.key}` occurs twice; the keys of an object must be unique.") from None
    except RecursionError:
        raise ConfigError(f"{name}: the file is nested too deeply for a configuration.") from None
    for problem in problems(config):
        raise ConfigError(f"{name}: {problem}")
    return Loaded(config=config, ignored=ignored)


def _with_variable(error: str, text: str) -> str:
    """Replace the placeholder `environment[...]` in a decoder error with the first variable that is not a string."""
    if not error.endswith(_ANY_VARIABLE):
        return error
    try:
        said = msgspec.json.decode(text, type=dict[str, object])["environment"]
    except msgspec.DecodeError:  # the JSON is also malformed after the reported error
        return error
    variables = said.items() if isinstance(said, dict) else ()
    name = next((key for key, value in variables if not isinstance(value, str)), "...")
    return error.removesuffix(_ANY_VARIABLE) + f"`$.environment.{name}`"


def _sentence(error: str) -> str:
    """Translate a msgspec validation error into a plain sentence."""
    place = _PATH.search(error)
    path = place["path"] if place else ""
    subject = f"`{path}`" if path else "the configuration"
    if missing := _MISSING.match(error):
        return f"`{_joined(path, missing['field'])}` is missing."
    if unknown := _UNKNOWN.match(error):
        where = "parameter of this event" if "events[" in path else f"field of `{path}`"
        return f"`{_joined(path, unknown['field'])}` is not a {where}."
    if shape := _SHAPE.match(error):
        return f"{subject} must be {_wanted(shape)}{_got(shape)}."
    if value := _VALUE.match(error[: place.start()] if place else error):
        return f"{subject} is {value['value']}{_allowed(path)}."
    return f"{subject}: {_lowered(error[: place.start()] if place else error)}."


def _wanted(shape: re.Match[str]) -> str:
    wanted = " or ".join(_KINDS.get(kind, kind) for kind in shape["wanted"].split(" | "))
    return wanted + (shape["size"] or "")


def _got(shape: re.Match[str]) -> str:
    if shape["got"] == "float" and "int" in shape["wanted"]:
        return ", not one with a fraction"
    return f", not {_KINDS.get(shape['got'], shape['got'])}" if shape["got"] else ""


def _allowed(path: str) -> str:
    if path.endswith(".type"):
        return f", which is not an event type; the types are {', '.join(EVENT_TYPES)}"
    field = path.rpartition(".")[2]
    words = _WORDS.get(field)
    return f"; it must be {_either(words)}" if words else f"; each of `kinds` must be {_either(CORRUPTIONS)}"


def _either(words: tuple[str, ...]) -> str:
    return f"{', '.join(words[:-1])} or {words[-1]}"


def _joined(path: str, field: str) -> str:
    return f"{path}.{field}" if path else field


def _lowered(text: str) -> str:
    return text[:1].lower() + text[1:]


def cause_of(text: str, error: str) -> str:
    """Return the explanation that follows 'the file is not JSON', given a decoder error with a byte offset."""
    if not text.strip():
        return "it is empty"
    reason = error.removeprefix("JSON is malformed: ")
    if (place := _BYTE.search(reason)) is None:  # the input is truncated
        return reason[:1].lower() + reason[1:]
    content = text.encode()
    before = content[: int(place["offset"])].decode(errors="ignore")
    behind = text[len(before) :]
    if reason.startswith("trailing comma"):
        return f"line {_line(before.rstrip())} has a trailing comma"
    for pattern, cause in _CAUSES:
        if found := pattern.match(behind):
            return f"line {_line(before)} {cause.format(found[0])}"
    at = f", at `{shown}`" if (shown := behind[:_CONTEXT_CHARACTERS].partition("\n")[0].strip()) else ""
    return f"{_BYTE.sub('', reason)} in line {_line(before)}{at}"


def _line(before: str) -> int:
    """Return the number of the line in which the text `before` ends."""
    return before.count("\n") + 1
