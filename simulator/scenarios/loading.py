"""Loading of configuration files, with a one-sentence error message for an invalid one.

Variations that editors and other programs introduce are accepted: a byte-order mark, UTF-16, `5.0` for 5.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Final, get_args

import msgspec

from simulator.scenarios.config import Clocks, Config
from simulator.scenarios.events import CORRUPTIONS, EVENT_TYPES, DiskRow, SlowActor, UnseatWay
from simulator.scenarios.fields import RepeatedKeyError, ignored_fields
from simulator.scenarios.json_errors import cause_of
from simulator.scenarios.limits import problems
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
        raise ConfigError(
            f"{name}: byte {error.start} is not {error.encoding.upper()}; a configuration is JSON in UTF-8."
        ) from None
    try:
        config = msgspec.json.decode(text, type=Config)
        ignored = ignored_fields(text)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{name}: {_sentence(_with_variable(str(error), text))}") from None
    except msgspec.DecodeError as error:
        raise ConfigError(f"{name}: the file is not JSON: {cause_of(text, str(error))}.") from None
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
