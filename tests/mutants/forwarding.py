"""Bugs in the gateway's forwarding of requests: sequence numbers, terms and retries."""

from typing import Final

from tests.mutants.mutant import Mutant

_GATEWAY: Final = "kvstore/gateway/actor.py"
_OUTCOMES: Final = "kvstore/gateway/outcomes.py"
_ASKERS: Final = "kvstore/store/deduplication.py"
_OPEN: Final = "kvstore/gateway/pending.py"

FORWARDING: Final = (
    Mutant(
        name="gateway-resends-an-executed-request",
        file=_OUTCOMES,
        right="            if request.is_done or not is_certain:",
        wrong="            if not is_certain:",
        bug="A gateway resends a request that the old leader executed, because it lacks the reply.",
        shows="A reply was too long for the log and is lost with its leader, and the request executes again.",
    ),
    Mutant(
        name="gateway-resends-an-undecided-request",
        file=_OUTCOMES,
        right="            if request.is_done or not is_certain:",
        wrong="            if request.is_done:",
        bug="A gateway resends a request that may have executed, although a snapshot hid the deciding entries.",
        shows="A follower installs a snapshot while clients wait, and their requests execute twice.",
        situation="hidden_writes",
    ),
    Mutant(
        name="executed-request-reported-as-unavailable",
        file=_OPEN,
        right="    return LOST if request.is_done else UNKNOWN\n",
        wrong="    return NOT_EXECUTED if request.is_done else UNKNOWN\n",
        bug="A request that the old leader executed without replying is reported as not executed.",
        shows="The client gets that error, but other clients see its write.",
    ),
    Mutant(
        name="gateway-never-times-out",
        file=_GATEWAY,
        right="            if request.is_awaited and request.due <= due_by:\n                self._outcomes.fail(",
        wrong="            if False:\n                self._outcomes.fail(",
        bug="A gateway waits for the leader indefinitely.",
        shows="The leader is partitioned with a request, and its client gets no reply for over 4 s.",
    ),
    Mutant(
        name="unavailable-request-still-forwarded",
        file=_OPEN,
        right="        overdue = [request for request in self.unsent if request.due <= now and request.ends is None]\n",
        wrong="""\
        overdue = [__import__("copy").copy(request) for request in self.unsent if request.due <= now]
        for request in self.unsent:
            request.due = max(request.due, Instant(now + 9))
""",
        bug="A request that timed out waiting for a leader gets UNAVAILABLE, but is forwarded later.",
        shows="There is no leader for 4 s, and then the refused write becomes visible.",
    ),
    Mutant(
        name="request-numbers-not-reset-in-a-new-term",
        file=_OPEN,
        right="        self._parked_for.clear()\n        self._next = _FIRST\n",
        wrong="        self._parked_for.clear()\n",
        bug="A gateway continues its request numbers although a new leader counts from 1.",
        shows="The new leader waits for requests that are never sent, and stops serving that gateway.",
    ),
    Mutant(
        name="logged-request-not-marked-accepted",
        file=_GATEWAY,
        right="            self._forwarder.on_commit(each.number)\n",
        wrong="",
        bug="A request found in the log does not count as accepted, so resent requests get wrong numbers.",
        shows="Replies are lost, the entry arrives, and the next request gets the reply of the previous one.",
        situation="lost_requests",
    ),
    Mutant(
        name="reply-of-an-older-term-accepted",
        file="kvstore/gateway/forwarder.py",
        right="if message.term != self.term or message.asker != self.process:",
        wrong="if message.asker != self.process:",
        bug="A gateway matches replies by number only, although numbers restart in each term.",
        shows="An old leader's reply is late, and goes to another client's request.",
    ),
    Mutant(
        name="reply-to-a-former-process-accepted",
        file="kvstore/gateway/forwarder.py",
        right="if message.term != self.term or message.asker != self.process:",
        wrong="if message.term != self.term:",
        bug="A gateway accepts replies that are addressed to its node's previous process.",
        shows="A node restarts while its leader replies, and a new client gets the reply to an old one.",
        situation="latecomers",
    ),
    Mutant(
        name="lost-request-not-resent",
        file="kvstore/gateway/forwarder.py",
        right="        if lost:\n",
        wrong="        if not lost:\n",
        bug="A request that is lost on its way to the leader is not resent.",
        shows="The leader waits for it, and accepts no more requests from that gateway in its term.",
        situation="lost_requests",
    ),
    Mutant(
        name="duplicate-request-executed-twice",
        file=_ASKERS,
        right="            new += numbered(fresh, self.accepted + 1)\n",
        wrong="            new += enumerate(waiting.asked, waiting.first)\n",
        bug="A leader executes a request even if it has already accepted that number.",
        shows="A message is duplicated, or resent because its reply was late, and a counter increments twice.",
    ),
    Mutant(
        name="reordered-requests-skipped",
        file=_ASKERS,
        right="""\
            if waiting.first > self.accepted + 1:
                self._wait(waiting)
                break
""",
        wrong="",
        bug="A leader accepts requests out of order, and treats late earlier ones as duplicates.",
        shows="Two messages of a gateway are reordered, and the requests in the first never execute.",
    ),
    Mutant(
        name="missing-replies-acknowledged",
        file=_OPEN,
        right="        return SequenceNumber(next(iter(self.sent), self._next) - 1)\n",
        wrong="        return self._next - 1\n",
        bug="A gateway acknowledges all replies, although some are missing.",
        shows="A reply is lost, and the leader has dropped it when the gateway asks again.",
    ),
    Mutant(
        name="leader-caches-no-replies",
        file=_ASKERS,
        right="        self._replies[number] = reply\n",
        wrong="        pass\n",
        bug="A leader caches no replies, so it cannot resend a lost one.",
        shows="The reply to a read is lost, and the client waits until its request times out.",
        situation="lossy_replies",
    ),
    Mutant(
        name="read-retried-after-a-later-write",
        file=_OUTCOMES,
        right="            elif client is not None and client.last_executed > request.position:",
        wrong="            elif False:",
        bug="A read whose reply was lost is retried after a later request of the same client has executed.",
        shows="A client's read returns a value that the client wrote after it.",
        situation="replies_lost_with_leader",
    ),
)
