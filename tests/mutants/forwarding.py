"""Bugs of a node that passes on what its Redis clients ask: numbers, terms, and what is asked again."""

from typing import Final

from tests.mutants.mutant import Mutant

_GATEWAY: Final = "kvstore/gateway/actor.py"
_ASKERS: Final = "kvstore/store/deduplication.py"
_OPEN: Final = "kvstore/gateway/pending.py"

FORWARDING: Final = (
    Mutant(
        name="repeats-what-was-done",
        file=_GATEWAY,
        right="            if request.is_awaited and request.is_done:\n",
        wrong="            if False:\n",
        bug="A gateway passes on again what an old leader has done, because it lacks the answer.",
        shows="An answer was too long for the log and lost with its leader, and the new one does all of it again.",
    ),
    Mutant(
        name="repeats-what-nobody-knows",
        file=_GATEWAY,
        right="            elif request.is_awaited and not message.is_certain:",
        wrong="            elif False:",
        bug="A gateway passes on again what may have been done, for a snapshot hid the entries that would tell.",
        shows="A follower takes a snapshot while clients wait, and what they asked is done twice.",
        situation="hidden_writes",
    ),
    Mutant(
        name="gateway-hides-a-lost-answer",
        file=_GATEWAY,
        right="                self._reply_error(request, lost_reply_error(request), touched)\n",
        wrong="                self._reply_error(request, NOT_EXECUTED, touched)\n",
        bug="What an old leader has done, and not answered, is said not to have been done.",
        shows="A client is told so, and everybody sees what it has written.",
    ),
    Mutant(
        name="waits-for-as-long-as-it-takes",
        file=_GATEWAY,
        right="            if request.is_awaited and request.due <= due_by:\n                self._reply_error(",
        wrong="            if False:\n                self._reply_error(",
        bug="A gateway waits for the leader for as long as it takes.",
        shows="The leader is cut off with a request, and its client hears nothing for more than 4 s.",
    ),
    Mutant(
        name="says-not-done-and-does-it",
        file=_OPEN,
        right="        overdue = [request for request in self.unsent if request.due <= now and request.ends is None]\n",
        wrong="""\
        overdue = [__import__("copy").copy(request) for request in self.unsent if request.due <= now]
        for request in self.unsent:
            request.due = max(request.due, Instant(now + 9))
""",
        bug="What waited for a leader for too long is said not to be done, and still passed on when there is one.",
        shows="Nobody leads for 4 s, and then everybody sees what was not to be.",
    ),
    Mutant(
        name="numbers-go-on-in-a-new-term",
        file=_OPEN,
        right="        self._parked_for.clear()\n        self._next = 1\n",
        wrong="        self._parked_for.clear()\n",
        bug="Numbers of requests go on when a new leader begins to count from 1.",
        shows="The new leader waits for requests that it will never be sent, and answers that node no more.",
    ),
    Mutant(
        name="log-tells-of-no-taking",
        file=_GATEWAY,
        right="            self._forwarder.accepted = max(self._forwarder.accepted, each.number)\n",
        wrong="",
        bug="What the log says was done does not count as taken, so what is sent again has the numbers of others.",
        shows="Answers are lost, the entry comes, and the next request gets the answer of the one before.",
        situation="lost_requests",
    ),
    Mutant(
        name="answers-of-an-older-term-count",
        file=_GATEWAY,
        right="if message.term != self._forwarder.term or message.asker != self._forwarder.process:",
        wrong="if message.asker != self._forwarder.process:",
        bug="A gateway takes answers by their numbers alone, which are given anew in each term.",
        shows="An old leader's answer is late, and goes to another client's request.",
    ),
    Mutant(
        name="answers-to-a-former-process-count",
        file=_GATEWAY,
        right="if message.term != self._forwarder.term or message.asker != self._forwarder.process:",
        wrong="if message.term != self._forwarder.term:",
        bug="A gateway takes answers for the process that its node was before.",
        shows="A node is restarted while its leader answers, and a new client gets what an old one asked for.",
        situation="latecomers",
    ),
    Mutant(
        name="lost-requests-stay-lost",
        file="kvstore/gateway/forwarder.py",
        right="        if lost:\n",
        wrong="        if not lost:\n",
        bug="What was lost on its way to the leader is not sent again.",
        shows="The leader waits for it, and takes nothing more from that node in its term.",
        situation="lost_requests",
    ),
    Mutant(
        name="asked-twice-is-done-twice",
        file=_ASKERS,
        right="                if number > self.taken:\n",
        wrong="                if True:\n",
        bug="A leader does what it is sent, whether it has taken that number before or not.",
        shows="A message comes twice, or is sent again because its answer was late, and counters count twice.",
    ),
    Mutant(
        name="half-a-pipeline-lost",
        file=_ASKERS,
        right="""\
            if waiting.first > self.taken + 1:
                self._wait(waiting)
                return
""",
        wrong="",
        bug="A leader takes requests as they come, and those before them, which are late, as known already.",
        shows="Two messages of a node change places, and what was in the first is never done.",
    ),
    Mutant(
        name="settled-up-to-the-last",
        file=_OPEN,
        right="        return next(iter(self.sent), self._next) - 1\n",
        wrong="        return self._next - 1\n",
        bug="A gateway says that it needs no answer any more, though some are missing.",
        shows="An answer is lost, and the leader has forgotten it when it is asked again.",
    ),
    Mutant(
        name="leader-forgets-what-it-answered",
        file=_ASKERS,
        right="        self._replies[number] = reply\n",
        wrong="        pass\n",
        bug="A leader keeps no answers, so it cannot say again what was lost.",
        shows="An answer to a read is lost, and the client waits for it until it is told that nobody knows.",
        situation="lossy_replies",
    ),
    Mutant(
        name="asks-again-what-it-has-overtaken",
        file=_GATEWAY,
        right="            elif request.is_awaited and self._completed.get(request.connection, -1) > request.number:",
        wrong="            elif False:",
        bug="A read whose answer was lost is asked again behind a later request of the same client that was done.",
        shows="A client reads what it writes only then.",
        situation="replies_lost_with_leader",
    ),
)
