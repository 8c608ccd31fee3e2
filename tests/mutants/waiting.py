"""Bugs of those who wait: for something to take, which is given once, or for changes, each of which is told once."""

from typing import Final

from tests.mutants.mutant import Mutant

_HISTORY: Final = "kvstore/store/change_buffer.py"
_STORE: Final = "kvstore/store/actor.py"
_OPEN: Final = "kvstore/gateway/pending.py"
_TERM: Final = "kvstore/store/leader.py"
_WAITERS: Final = "kvstore/store/blocked_clients.py"

WAITING: Final = (
    Mutant(
        name="messages-told-backwards",
        file=_STORE,
        right="for name, text in changes if name.startswith(MESSAGE))\n",
        wrong="for name, text in reversed(changes) if name.startswith(MESSAGE))\n",
        bug="What is published at the same moment is told in the wrong order.",
        shows="Two clients say something, and a third one hears the answer before the question.",
    ),
    Mutant(
        name="change-told-twice",
        file=_HISTORY,
        right="        start = max(index - self.first + 1, 0)\n",
        wrong="        start = max(index - self.first, 0)\n",
        bug="Who follows the changes is told the last one again.",
        shows="A client goes on from where it was, and hears of something that it knows.",
    ),
    Mutant(
        name="changes-counted-on-behind-a-snapshot",
        file=_HISTORY,
        right="        self.last = last\n",
        wrong="        self.last = LogIndex(last + 1)\n",
        bug="Changes have other indexes at a node that has got a snapshot.",
        shows="A client goes on at another node, and misses a change, or hears of it twice.",
        situation="change_feed",
    ),
    Mutant(
        name="next-change-is-missed",
        file="kvstore/store/change_feed.py",
        right="            return replace(follow, since=last)\n",
        wrong="            return replace(follow, since=LogIndex(last + 1))\n",
        bug="Who waits for a change is told of the one behind it.",
        shows="A client has heard of all changes, waits, and misses the next one.",
    ),
    Mutant(
        name="waiter-forgotten-by-the-new-leader",
        file=_OPEN,
        right="sorted((self.sent | self.parked).items())",
        wrong="sorted(self.sent.items())",
        bug="Only what was just asked is passed on to the next leader, and not what waits.",
        shows="A leader is lost, an element is pushed, and a client that waits for it hears nothing.",
    ),
    Mutant(
        name="element-given-before-the-commit",
        file=_TERM,
        right="                reply_bytes = self._serve(batch, done, reply_bytes)\n",
        wrong="                self._serve(batch, served := [], reply_bytes)\n                self._reply(served)\n",
        bug="Who waits is given an element before the entry is committed that takes it away.",
        shows="The leader is lost, and the next one gives the same element to somebody else.",
    ),
    Mutant(
        name="time-is-over-though-something-was-given",
        file="kvstore/store/blocked_requests.py",
        right="            return WAITS\n",
        wrong="            return null_array(2)\n",
        bug="Whose time is over hears that there was nothing, even if something was taken for him.",
        shows="An element is gone, and nobody has it.",
    ),
    Mutant(
        name="waits-on-when-served",
        file=_WAITERS,
        right="                self.leave(client_id)\n                yield client_id, reply\n",
        wrong="                yield client_id, reply\n",
        bug="Who was given an element waits for another one, which nobody hears of.",
        shows="Of two elements that are pushed one after the other, one is lost.",
    ),
    Mutant(
        name="time-is-never-over",
        file=_OPEN,
        right="        for number in expired:\n            self._end(number, now, due)\n",
        wrong="",
        bug="The leader is not told that somebody waits no longer.",
        shows="A client waits in vain, and is told that something may have been taken.",
    ),
    Mutant(
        name="moved-to-nobody-who-waits",
        file=_WAITERS,
        right="                ready.extend(place for place in batch.ready(self._by_key) if place != (db, key))\n",
        wrong="",
        bug="What was moved to another list for somebody who waited is not given to those who wait there.",
        shows="A client waits for a list that has an element.",
        situation="blocking",
    ),
)
