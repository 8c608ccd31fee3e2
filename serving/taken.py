"""A request that a leader has taken, and how it comes by its answer."""

from collections import Counter
from typing import Final, TypeAlias

import msgspec

from commands.batch import Batch
from messages.forwarding import Asked
from resp.answers import error
from serving.askers import Asker

SAID_AT_ONCE_MAX: Final = 64 * 1024 * 1024
"""A client that asks for much without reading gets answers of so many characters, and one more."""

TOO_MUCH: Final = "ERR the answers before this one are too long to be kept: read them first, and then ask again"


class Request(msgspec.Struct, frozen=True, kw_only=True, eq=False):
    """What a node passed on, and which client it is for: what one client asks takes effect in order."""

    asker: Asker
    number: int
    asked: Asked
    client: tuple[str, int]


Done: TypeAlias = tuple[Request, str]
"""A request, and its answer."""


def work_out(request: Request, batch: Batch, said: Counter[tuple[str, int]]) -> str:
    """The answer; but not for a client that has asked for more than it could ever read at once, by what was `said`."""
    if said[request.client] >= SAID_AT_ONCE_MAX:
        return error(TOO_MUCH)
    answer = batch.execute(request.asked.call)
    said[request.client] += len(answer)
    return answer
