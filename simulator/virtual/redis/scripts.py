"""The Lua scripts of simulated clients, and their translation into atomic groups of commands for the checker."""

import hashlib
import json
from collections.abc import Iterator, Sequence
from typing import Final, TypeAlias

from linearizability import CHANGED
from simulator.virtual.redis.workloads.random_commands import Command

TOGETHER: Final = """
local answers, at = {}, 1
while ARGV[at] do
  local count = tonumber(ARGV[at])
  answers[#answers + 1] = redis.call(unpack(ARGV, at + 1, at + count))
  at = at + count + 1
end
return answers
"""
"""A script that runs the commands in ARGV, each preceded by its number of words."""

FAILED: Final = "FAILED "
FAILING: Final = TOGETHER.replace(
    "return answers",
    f"local failure = {{err = '{FAILED}' .. cjson.encode(answers)}} return at % 2 == 0 and failure or error(failure)",
)
"""A script that runs the commands in ARGV, and then returns or raises an error with their replies. All take effect."""

ABORTED: Final = TOGETHER.replace(
    "return answers",
    "redis.call('set', 'huge', 1) return at % 2 == 0 and ('x'):rep(1e9) or redis.call('setrange', 'huge', 1e9, 'x')",
)
"""A script that runs the commands in ARGV, and then exceeds a limit of memory or size, so that none may take effect."""

IF_SAME: Final = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call(unpack(ARGV, 2)) end"
"""A script that runs a command only if a key has a given value; used to release locks and take fencing tokens."""

LIBRARY: Final = f"#!lua name=simulator\nredis.register_function('together', function(_, ARGV) {TOGETHER} end)"
"""A library whose only function does the same as `TOGETHER`."""

DIGESTS: Final = {
    hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest(): text
    for text in (TOGETHER, FAILING, ABORTED, IF_SAME)
}

Meaning: TypeAlias = tuple[Sequence[object], object]
"""A request and its reply, in the form that the linearizability checker takes."""


def call(text: str, key: str, *arguments: str) -> Command:
    """Return the EVALSHA command for a script; `as_eval` gives the fallback if the script is not cached."""
    digest = next(digest for digest, known in DIGESTS.items() if known == text)
    return "EVALSHA", digest, "1", key, *arguments


def as_eval(command: Command) -> Command:
    """Convert an EVALSHA command into the equivalent EVAL."""
    return "EVAL", DIGESTS[command[1]], *command[2:]


def text_of(command: Command) -> str:
    """Return the source of the script that an EVAL or EVALSHA command runs."""
    return DIGESTS.get(command[1], command[1])


def is_known(command: Command) -> bool:
    """Return True if an EVAL, EVALSHA or FCALL command runs code of this module."""
    return command[1] == "together" or text_of(command) in DIGESTS.values()


def together(text: str, commands: Sequence[Command]) -> Command:
    """Return the EVALSHA command that makes the script `text` run `commands`."""
    return call(text, commands[0][1], *(word for command in commands for word in (str(len(command)), *command)))


def function_call(commands: Sequence[Command]) -> Command:
    """Return the FCALL command that makes the function of `LIBRARY` run `commands`."""
    return "FCALL", "together", *together(TOGETHER, commands)[2:]


def replies_in(error: str) -> object:
    """Return the replies that an error of `FAILING` lists, in the form that the checker takes."""
    return _from_lua(json.JSONDecoder().raw_decode(error, len(FAILED))[0])


def _from_lua(value: object) -> object:
    if isinstance(value, dict):  # a status, or an empty array
        return _from_lua(value.get("ok", []))
    if isinstance(value, list):
        return tuple(map(_from_lua, value))
    return value.encode() if isinstance(value, str) else None if value is False else value


def meant(command: Command, answer: object) -> Meaning:
    """Translate a script call and its reply into the commands that it executed and their replies."""
    key, *arguments = command[3:]
    if text_of(command) != IF_SAME:
        return tuple(_commands(arguments)), answer
    was, *then = arguments
    if answer is None:
        return (CHANGED, key, was), None
    return (("GET", key), tuple(then)), (was.encode(), answer)


def maybe_done(command: Command) -> Sequence[object] | None:
    """Return the commands that a script with no reply may have executed, or None for the script that is aborted.

    A condition in the script is omitted, because it may or may not have held.
    """
    if text_of(command) == ABORTED:
        return None
    arguments = command[4:]
    return tuple(arguments[1:]) if text_of(command) == IF_SAME else tuple(_commands(arguments))


def _commands(arguments: Sequence[str]) -> Iterator[Command]:
    at = 0
    while at < len(arguments):
        count = int(arguments[at])
        yield tuple(arguments[at + 1 : at + 1 + count])
        at += count + 1
