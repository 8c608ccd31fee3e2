"""Request statistics of a finished run, as input for the checks and the report."""

from collections.abc import Sequence
from dataclasses import dataclass

from simulator.clients.requests import Kind, Request
from simulator.network.cluster import State
from simulator.run.run import Run


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestStats:
    """Request and reply counts of one run; a request counts once, however many attempts it took.

    Of the `gets` and `puts`, `gets_answered` and `puts_answered` got `ok`. `ok`, `redirects` and `fails` count the
    replies of each type, and `duplicates` the repeated replies. `unanswered_other` counts the requests that were sent,
    never got `ok`, and are not in `unanswered_killed`.
    """

    sent: int
    """Requests sent to at least one replica. `gets` and `puts` also include those for which no replica was alive."""
    gets: int
    gets_answered: int
    puts: int
    puts_answered: int
    ungenerated_gets: int
    """Gets that were sent as puts because no client had a key to read; included in `puts`."""
    unsent: int
    """Requests never generated, because a burst did not finish within the lifetime or the run was aborted."""
    ok: int
    redirects: int
    fails: int
    duplicates: int
    repeats: int
    """Retransmissions: messages to replicas that reused an earlier MID."""
    unanswered_killed: int
    """Unanswered requests that were last sent to a process that the simulator killed."""
    unanswered_other: int
    unasked: int
    """Requests never sent, and so never answered, because no replica was alive at the time."""

    @property
    def failures(self) -> int:
        """Failures as the simulator protocol defines them: `fail` replies plus unanswered requests."""
        return self.fails + self.unanswered_killed + self.unanswered_other + self.unasked


def count_requests(run: Run) -> RequestStats:
    """Count the requests and replies of a finished run."""
    requests = run.clients.requests
    answers = run.clients.answers
    unanswered = [request for request in requests if request.attempts and request.answered_at is None]
    lost_with_killed = sum(1 for request in unanswered if _was_at_killed(run, request))
    return RequestStats(
        sent=run.clients.sent,
        gets=_count(requests, "get"),
        gets_answered=_count_answered(requests, "get"),
        puts=_count(requests, "put"),
        puts_answered=_count_answered(requests, "put"),
        ungenerated_gets=answers.ungenerated_gets,
        unsent=run.workload.unsent,
        ok=answers.by_type["ok"],
        redirects=answers.by_type["redirect"],
        fails=answers.by_type["fail"],
        duplicates=answers.duplicates,
        repeats=run.repeats.sent,
        unanswered_killed=lost_with_killed,
        unanswered_other=len(unanswered) - lost_with_killed,
        unasked=run.clients.unasked,
    )


def _count(requests: Sequence[Request], kind: Kind) -> int:
    return sum(1 for request in requests if request.kind == kind)


def _count_answered(requests: Sequence[Request], kind: Kind) -> int:
    return sum(1 for request in requests if request.kind == kind and request.answered_at is not None)


def _was_at_killed(run: Run, request: Request) -> bool:
    last = request.attempts[-1]
    replica = run.cluster.replicas[last.replica]
    return replica.state is State.KILLED or last.incarnation < replica.incarnation
