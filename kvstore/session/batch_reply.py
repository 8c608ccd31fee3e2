"""The reply to a batch of pipelined commands (see `pipeline`)."""

from typing import Final

ONE_REPLY: Final = "*1\r\n"
"""The start of the reply to a `SESSION RUN` that has executed one command."""


def split_reply(answer: str, count: int) -> tuple[str, int]:
    """Convert the reply to a batch of `count` commands into the replies to its first commands, and their number.

    The number is 0 if the batch was rejected as a whole, for example at the memory limit.
    """
    if answer[0] == "*":
        header, _, replies = answer.partition("\r\n")
        return replies, int(header[1:])
    if answer.startswith(("-UNKNOWN", "-UNAVAILABLE")):
        return answer * count, count
    return "", 0
