"""A run with pending requests for the reply check, and replies to them."""

from typing import Final, Literal

from messages.entry import Entry, Write
from messages.ids import ClientId, LogIndex, NodeId, RequestId, Term
from messages.wire import Fail, Get, GetOk, PutOk, Redirect
from simulator.clients.requests import Attempt
from simulator.network.cluster import State
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.virtual.world.reply_check import ReplyCheck

LEADER: Final = NodeId("0000")


class Stage:
    """A run with pending requests, and the findings about their replies; `bound` is the limit of open requests."""

    def __init__(self, *, bound: int = 20_000) -> None:
        self.run: Final = Run(Config(lifetime=5, replicas=3, requests=10, shared_keys=1), seed=1)
        for replica in self.run.cluster.replicas.values():
            replica.state = State.UP
        self.found: Final[list[str]] = []
        self.sentences: Final[list[str]] = []
        self.held = ""
        """What the only key holds, as far as the log is committed."""
        self.answers: Final = ReplyCheck(self.run, self._report, open_max=bound)

    def _report(self, rule: str, sentence: str) -> None:
        self.found.append(rule)
        self.sentences.append(sentence)

    def asks(self, kind: Literal["get", "put"], at: float = 0.0) -> Attempt:
        """A client asks something."""
        self.run.clients.ask(at, kind)
        return list(self.run.clients.attempts())[-1]

    def commits(self, attempt: Attempt, index: int, *, at: float = 0.0, value: str | None = None) -> None:
        """The put of an attempt is committed."""
        request = attempt.request
        write = Write(
            client=ClientId(request.client),
            MID=RequestId(attempt.mid),
            key=request.key,
            value=request.value if value is None else value,
        )
        self.held = write.value
        self.answers.committed(at, index, Entry(term=Term(1), write=write))

    def reads(self, attempt: Attempt, applied: int, value: str | None = None) -> None:
        """Serve a get at this applied index, with the key's current value or with `value`."""
        get = Get(
            src=ClientId(attempt.request.client),
            dst=LEADER,
            leader=LEADER,
            MID=RequestId(attempt.mid),
            key=attempt.request.key,
        )
        ok = GetOk(src=LEADER, dst=get.src, leader=LEADER, MID=get.MID, value=self.held if value is None else value)
        self.answers.read(ok, LogIndex(applied))


def ok(attempt: Attempt) -> PutOk:
    return PutOk(src=LEADER, dst=ClientId(attempt.request.client), leader=LEADER, MID=RequestId(attempt.mid))


def redirect(attempt: Attempt) -> Redirect:
    return Redirect(src=LEADER, dst=ClientId(attempt.request.client), leader=LEADER, MID=RequestId(attempt.mid))


def fail(attempt: Attempt) -> Fail:
    return Fail(src=LEADER, dst=ClientId(attempt.request.client), leader=LEADER, MID=RequestId(attempt.mid))
