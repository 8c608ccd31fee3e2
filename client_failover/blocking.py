"""Blocking commands, whose wait continues on the next node for the rest of its timeout."""

import math
from typing import Final

from client_failover import feed_position
from client_failover.attachment import Attachment
from client_failover.commands import BLOCKING_READS, timeout_of
from client_failover.frames import error_reply, text_of
from client_failover.link import Steps
from client_failover.requests import RequestQueue
from client_failover.session import SessionWriter
from protocol.resp import errors, notices
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

_RESOLVED: Final = b"+RESOLVED "


def block(node: Attachment, queue: RequestQueue, writer: SessionWriter) -> Steps[None]:
    """Send the blocking command at the head of the queue, with the rest of its timeout.

    A long wait is split into parts: for a write to keep its session, and for `CHANGES` to advance its index.
    """
    request, attempts, link = queue.waiting[0], queue.history(), node.link
    timeout = timeout_of(request)
    assert timeout is not None
    name, is_first = ascii_lower(request[0]), attempts.blocks_until is None
    if name == "changes" and is_first and request[1] == "$":
        queue.set_in_flight("blocking")
        link.send((feed_position.resolving(request),))
        queue.replace_first(request := feed_position.resolved(request, (yield from queue.next_reply())))
    if attempts.unblocked == notices.UNBLOCKED_WITH_ERROR:
        return queue.complete(error_reply(errors.UNBLOCKED))
    left_s = attempts.seconds_left(timeout.seconds, link.now)
    part_s = min(left_s, _longest_part_s(request, writer))
    is_unchanged = part_s == math.inf or (is_first and part_s == left_s and not attempts.unblocked)
    sent = request if is_unchanged else timeout.shortened(request, part_s)
    if left_s > 0:
        node.end_outage()  # the wait may see any number of outages
    if (reply := (yield from _send(node, queue, writer, sent, part_s))) is None:
        return None
    is_part = part_s < left_s and not attempts.unblocked
    if reply.startswith(_RESOLVED):  # the IDs that `$` stands for, which hold on every node
        ids = text_of(reply).split()[1:]
        queue.replace_first([*request[: -len(ids)], *ids])
    elif is_part and name == "changes" and (following := feed_position.advanced(request, reply)):
        queue.replace_first(following)
        if link.now < link.sent_at + part_s / 2:  # CLIENT UNBLOCK at a node that sends no notice of it
            queue.complete(reply)
    elif not (is_part and reply == node.state.null_array):
        queue.complete(reply)
    return None


def _send(
    node: Attachment, queue: RequestQueue, writer: SessionWriter, request: Request, seconds: float
) -> Steps[bytes | None]:
    """Return the reply to a command that blocks for up to `seconds`; None to try again."""
    if ascii_lower(request[0]) in BLOCKING_READS:
        queue.set_in_flight("blocking")
        node.link.send((request,))
        reply = yield from queue.next_reply(seconds)
    elif (outcome := (yield from writer.write([request], "blocking", seconds))) is not None:
        reply = outcome[0]
    else:
        return None
    queue.set_in_flight(None)
    return reply


def _longest_part_s(request: Request, writer: SessionWriter) -> float:
    name = ascii_lower(request[0])
    if name == "changes" and not feed_position.has_cursor(request):
        return feed_position.PART_S
    return math.inf if name in BLOCKING_READS else writer.longest_wait_s()
