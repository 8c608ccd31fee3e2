"""The scripts of simulated clients, and what one of them means for a history: commands that are done together."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence
from typing import Final, TypeAlias

from linearizability import CHANGED
from simulator.virtual.redis.random_commands import Command

TOGETHER: Final = """
local answers, at = {}, 1
while ARGV[at] do
  local count = tonumber(ARGV[at])
  answers[#answers + 1] = redis.call(unpack(ARGV, at + 1, at + count))
  at = at + count + 1
end
return answers
"""
"""All of these commands, each behind the number of its words."""

FAILING: Final = TOGETHER.replace("return answers", "error('in vain')")
"""The same, and then it fails."""

IF_SAME: Final = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call(unpack(ARGV, 2)) end"
"""A command, if a key holds a certain text: so locks are given back, and their holders get their numbers."""

DIGESTS: Final = {
    hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest(): text for text in (TOGETHER, FAILING, IF_SAME)
}

Meaning: TypeAlias = tuple[Sequence[object], object]
"""What was asked for, and answered, as the checker knows it."""


def call(text: str, key: str, *arguments: str) -> Command:
    """Run a script that may be known; `as_eval` if it is not."""
    digest = next(digest for digest, known in DIGESTS.items() if known == text)
    return "EVALSHA", digest, "1", key, *arguments


def as_eval(command: Command) -> Command:
    """The same by the script's text."""
    return "EVAL", DIGESTS[command[1]], *command[2:]


def text_of(command: Command) -> str:
    """The script that a command runs."""
    return DIGESTS.get(command[1], command[1])


def together(text: str, commands: Sequence[Command]) -> Command:
    """Have a script do these commands."""
    return call(text, commands[0][1], *(word for command in commands for word in (str(len(command)), *command)))


def meant(command: Command, answer: object) -> Meaning:
    """What a script has done, by its answer."""
    key, *arguments = command[3:]
    if text_of(command) != IF_SAME:
        return tuple(_commands(arguments)), answer
    was, *then = arguments
    if answer is None:
        return (CHANGED, key, was), None
    return (("GET", key), tuple(then)), (was.encode(), answer)


def maybe_done(command: Command) -> Sequence[object] | None:
    """What a script may have done of which nothing was heard; a condition may have held, or not."""
    if text_of(command) == FAILING:
        return None
    arguments = command[4:]
    return tuple(arguments[1:]) if text_of(command) == IF_SAME else tuple(_commands(arguments))


def _commands(arguments: Sequence[str]) -> Iterator[Command]:
    at = 0
    while at < len(arguments):
        count = int(arguments[at])
        yield tuple(arguments[at + 1 : at + 1 + count])
        at += count + 1
