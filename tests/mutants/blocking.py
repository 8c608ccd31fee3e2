"""Bugs in blocking commands, pub/sub and the change feed: each element or change is delivered exactly once."""

from typing import Final

from tests.mutants.mutant import Mutant

_HISTORY: Final = "kvstore/store/change_buffer.py"
_STORE: Final = "kvstore/store/actor.py"
_OPEN: Final = "kvstore/gateway/pending.py"
_WAITERS: Final = "kvstore/store/blocked_clients.py"

BLOCKING: Final = (
    Mutant(
        name="messages-published-in-reverse",
        file="kvstore/store/change_buffer.py",
        right="for name, text in changes if name.startswith(MESSAGE))\n",
        wrong="for name, text in reversed([*changes]) if name.startswith(MESSAGE))\n",
        bug="Messages published in the same entry are delivered in reverse order.",
        shows="Two clients publish, and a subscriber gets the second message before the first.",
    ),
    Mutant(
        name="change-feed-repeats-a-change",
        file=_HISTORY,
        right="        start = max(index - self.first + 1, 0)\n",
        wrong="        start = max(index - self.first, 0)\n",
        bug="The change feed returns the last change again.",
        shows="A client continues from its cursor, and gets a change that it already has.",
    ),
    Mutant(
        name="change-feed-index-wrong-after-a-snapshot",
        file=_HISTORY,
        right="        self.last = last\n",
        wrong="        self.last = LogIndex(last + 1)\n",
        bug="Changes have different indexes at a node that has installed a snapshot.",
        shows="A client continues at another node, and misses a change or gets it twice.",
        situation="change_feed",
    ),
    Mutant(
        name="change-feed-skips-the-next-change",
        file="kvstore/store/change_feed.py",
        right="            return replace(follow, since=last)\n",
        wrong="            return replace(follow, since=LogIndex(last + 1))\n",
        bug="A client that waits for the next change gets the one after it.",
        shows="A client has read all changes, waits, and misses the next one.",
    ),
    Mutant(
        name="blocked-request-not-resent-to-a-new-leader",
        file=_OPEN,
        right="sorted((self.sent | self.parked).items())",
        wrong="sorted(self.sent.items())",
        bug="Only new requests are forwarded to the next leader, and not the blocked ones.",
        shows="A leader is lost, an element is pushed, and the blocked client gets no reply.",
    ),
    Mutant(
        name="blocked-client-served-before-the-commit",
        file="kvstore/store/request_batch.py",
        right="""\
            if self._blocked.requests:
                self._serve_blocked(batch, at)
""",
        wrong="""\
            if self._blocked.requests:
                before = len(self.done)
                self._serve_blocked(batch, at)
                self._sender.reply(self.done[before:])
                del self.done[before:]
""",
        bug="A blocked client gets an element before the entry that removes it commits.",
        shows="The leader is lost, and the next one gives the same element to another client.",
    ),
    Mutant(
        name="timeout-discards-a-popped-element",
        file="kvstore/store/blocked_requests.py",
        right="            return WAITS\n",
        wrong="            return null_array(2)\n",
        bug="A blocked client that times out gets nil, even if an element was popped for it.",
        shows="An element is gone, and no client has it.",
    ),
    Mutant(
        name="served-client-stays-blocked",
        file=_WAITERS,
        right="                self.leave(client_id)\n                yield client_id, reply\n",
        wrong="                yield client_id, reply\n",
        bug="A client that was served stays blocked, and pops another element without a reply.",
        shows="Of two elements that are pushed in turn, one is lost.",
    ),
    Mutant(
        name="blocking-timeout-not-forwarded",
        file=_OPEN,
        right="        for number in expired:\n            self._end(number, now, due)\n",
        wrong="",
        bug="The leader is not told that a blocked client has timed out.",
        shows="A client times out, and gets UNKNOWN instead of nil.",
    ),
    Mutant(
        name="moved-element-wakes-no-client",
        file=_WAITERS,
        right="                ready.extend(place for place in batch.ready(self._by_key) if place != (db, key))\n",
        wrong="",
        bug="An element that is moved for a blocked client does not wake the clients blocked on the destination.",
        shows="A client stays blocked on a list that has an element.",
        situation="blocking",
    ),
)
