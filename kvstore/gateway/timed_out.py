"""The waits after which a client that disconnects has timed out. The leader must learn that for pops and scripts.

A client that sends and closes at once, as `nc` does, has not timed out. See `kvstore.execution.withdrawal`.
"""

import math
from typing import Final

from kvstore.connections.client_connection import ClientConnection
from kvstore.execution.withdrawal import POPS, SCRIPT_CALLS, commands_of
from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from kvstore.resp.text import ascii_lower
from messages.kvstore.call import Call

_WAITS_S: Final = dict.fromkeys(POPS, 0.9) | dict.fromkeys(SCRIPT_CALLS, REPLY_TIMEOUT_S)
"""A script needs the longer wait, because its client may want only its writes."""


def first_request_timeout_s(client: ClientConnection) -> float:
    """Return that wait for a client's only request, if it has not started because the login is not confirmed yet."""
    if client.gate.pending is None or len(client.queued) != 1:
        return math.inf
    (request,) = client.queued
    return _WAITS_S.get(ascii_lower(request[0]), math.inf)


def call_timeout_s(call: Call) -> float:
    """Return that wait for a call. That of a transaction or a session's request is the shortest of its commands."""
    return min((_WAITS_S.get(ascii_lower(each[0]), math.inf) for each in commands_of(call)), default=math.inf)
