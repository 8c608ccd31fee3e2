"""A request that a leader has taken, and how it comes by its answer."""

from typing import Final, TypeAlias

import msgspec

from kvstore.executor import Batch
from kvstore.resp.replies import error
from kvstore.store.deduplication import Asker
from kvstore.store.x_serving_portions import ANSWER_FRAME_BYTES
from messages.batch import Answered
from messages.forwarding import Asked

SAID_AT_ONCE_MAX: Final = 64 * 1024 * 1024
"""A client that asks for much without reading gets answers of so many characters, and one more."""

ANSWER_KEPT_MAX: Final = 4096
"""A longer answer is not kept in the log: if the leader dies, who asked hears that it was done, and not more."""

TOO_MUCH: Final = "ERR the answers before this one are too long to be kept: read them first, and then ask again"

Client: TypeAlias = tuple[str, int]
"""The process of a node, and a connection to it."""


class Request(msgspec.Struct, frozen=True, kw_only=True, eq=False):
    """What a node passed on, and which client it is for: what one client asks takes effect in order."""

    asker: Asker
    number: int
    asked: Asked
    client: Client


Done: TypeAlias = tuple[Request, str]
"""A request, and its answer."""


def work_out(request: Request, batch: Batch, said: dict[Client, int]) -> str:
    """The answer; but not for a client that has asked for more than it could ever read at once, by what was `said`."""
    before = said.get(request.client, 0)
    if before >= SAID_AT_ONCE_MAX:
        return error(TOO_MUCH)
    answer = batch.execute(request.asked.call)
    said[request.client] = before + len(answer)
    return answer


def for_log(done: list[Done]) -> tuple[Answered, ...]:
    """What an entry says of the requests that were done in it."""
    return tuple(
        Answered(
            asker=request.asker.name,
            number=request.number,
            answer=answer if len(answer) <= ANSWER_KEPT_MAX else None,
        )
        for request, answer in done
    )


def kept_bytes(answer: str) -> int:
    """What an answer takes in an entry at most."""
    return ANSWER_FRAME_BYTES + (6 * len(answer) if len(answer) <= ANSWER_KEPT_MAX else 0)
