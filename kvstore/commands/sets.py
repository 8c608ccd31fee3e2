"""Commands on sets: members under a key, in no order."""

from kvstore.execution import collections, x_commands_long_answers
from kvstore.execution.context import State
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import SET
from kvstore.resp import replies

THERE = ""
"""What a member holds: nothing, but it is there."""


def sadd(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SADD key member [member ...]: how many are new."""
    _, key, *members = arguments
    there = collections.look(state, key, SET)
    new = {member: THERE for member in members if there.members.get(member) is None}
    return replies.integer(len(new)), there.change(new) if new else UNCHANGED


def srem(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SREM key member [member ...]."""
    _, key, *members = arguments
    return collections.without(state, key, SET, members)


def sismember(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SISMEMBER key member."""
    _, key, member = arguments
    return replies.integer(int(collections.under(state, key, SET).get(member) is not None)), UNCHANGED


def smismember(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SMISMEMBER key member [member ...]."""
    _, key, *members = arguments
    there = collections.under(state, key, SET)
    return replies.array([replies.integer(int(there.get(member) is not None)) for member in members]), UNCHANGED


def smembers(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SMEMBERS key."""
    there = collections.under(state, arguments[1], SET)
    return replies.unordered(x_commands_long_answers.bounded(map(replies.bulk, there)), state.protocol), UNCHANGED


def scard(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SCARD key."""
    return replies.integer(collections.under(state, arguments[1], SET).count), UNCHANGED


def smove(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SMOVE source destination member."""
    _, source, destination, member = arguments
    if not state.has(source):
        return ":0\r\n", UNCHANGED
    there, new = collections.look(state, source, SET), collections.look(state, destination, SET)
    if there.members.get(member) is None:
        return ":0\r\n", UNCHANGED
    if source == destination:
        return ":1\r\n", UNCHANGED
    added = new.change({member: THERE}) if new.members.get(member) is None else []
    return ":1\r\n", [*there.change({member: None}), *added]
