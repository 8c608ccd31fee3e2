"""PUBLISH: a message goes through the log like a change, and so to every node, in one order, and to none twice."""

from kvstore.execution.context import State
from kvstore.execution.spec import UNCHANGED, Outcome


def publish(state: State, arguments: tuple[str, ...]) -> Outcome:
    """PUBLISH channel message; the node that is asked knows how many of its clients listen."""
    _, channel, text = arguments
    state.say([(channel, text)])
    return ":0\r\n", UNCHANGED
