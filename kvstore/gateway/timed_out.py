"""The requests that are withdrawn when their client times out, because their replies may hold the only copy of a job.

A client that sends and closes at once, as `nc` does, has not timed out. Other writes execute in any case.
"""

import math
from typing import Final

from msgspec import UNSET

from kvstore.connections.client_connection import ClientConnection
from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from kvstore.resp.text import ascii_lower
from messages.kvstore.call import Call

_POPS: Final = """
    blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin lmove lmpop lpop rpop rpoplpush spop xreadgroup zmpop
    zpopmax zpopmin
"""
_WAITS_S: Final = dict.fromkeys(_POPS.split(), 0.9) | dict.fromkeys(("eval", "evalsha", "fcall"), REPLY_TIMEOUT_S)
"""A script needs the longer wait, because its client may want only its writes."""


def _command_timeout_s(name: str) -> float:
    """Return the wait after which a client that disconnects no longer wants this command; infinite for most."""
    return _WAITS_S.get(ascii_lower(name), math.inf)


def first_request_timeout_s(client: ClientConnection) -> float:
    """Return that wait for a client's only request, if it has not started because the login is not confirmed yet."""
    if client.gate.pending is None or len(client.queued) != 1:
        return math.inf
    (request,) = client.queued
    return _command_timeout_s(request[0])


def call_timeout_s(call: Call) -> float:
    """Return that wait for a call. A transaction or a session's request is withdrawn as a whole."""
    if (group := call.transaction) is None or (group.is_pipeline is True and call.session is UNSET):
        return _command_timeout_s(call.arguments[0])
    return min((call_timeout_s(each) for each in group.calls if isinstance(each, Call)), default=math.inf)
