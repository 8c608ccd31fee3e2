"""The reply to a batch of pipelined commands (see `pipeline`)."""

from typing import Final

from msgspec import UNSET

from messages.kvstore.call import Call

ONE_REPLY: Final = "*1\r\n"
"""The start of the reply to a `SESSION RUN` that has executed one command."""


def reply_count(call: Call) -> int:
    """Return the number of error replies that the client gets if `call` fails. A client session's batch has one."""
    batch = call.transaction
    return len(batch.calls) if batch is not None and batch.is_pipeline is True and call.session is UNSET else 1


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
