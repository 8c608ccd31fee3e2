"""Comparison of the puts that were applied with the replies that their clients received."""

import math
from collections import Counter, defaultdict, deque
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from audit.reading.records import Did, Located, Took
from audit.rules.history.requests import ClientRequest, Requests, name_of
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import Applied, LoggedEntry, LoggedWrite
from audit.rules.model.processes import ObservedProcess, ObservedProcesses
from audit.rules.model.state_model import DEDUPLICATION_WINDOW

LAST_REQUESTS_S: Final = 10.0
"""Maximum seconds before a client retries an unanswered request. For this long after a trail ends, a put may be a retry
of one that is missing from the end of that trail.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class _PendingOk:
    """A put that was answered `ok`, but whose log entry has not yet been seen applied.

    The Consensus actor sent the reply while handling its `n`th message.
    """

    put: ClientRequest
    n: int
    place: Located


class Effects:
    """Tracker of the puts that were applied, rejected, or acknowledged but not yet seen applied.

    A retried put is applied again without effect, unless the first one has left the deduplication window (Raft §8).
    """

    def __init__(
        self, requests: Requests, replicas: ObservedProcesses[ObservedProcess], violations: Violations
    ) -> None:
        self._requests: Final = requests
        self._replicas: Final = replicas
        self._violations: Final = violations
        self._applied: Final[set[int]] = set()
        self._last_index = 0
        self._seen = range(0)
        """The latest consecutive log indexes that some replica has applied."""
        self._displaced: Final[set[int]] = set()
        """The puts that were applied only at an index at which another entry had been committed."""
        self.reused: Final[dict[tuple[str, str], str]] = {}
        """By client and MID, the trail location at which a request was mistaken for a copy of a different one."""
        self._remembered: Final[dict[int, int]] = {}
        """The hash of each put in the deduplication window."""
        self._in_order: Final[deque[tuple[int, int]]] = deque()
        """The puts in the deduplication window, oldest first, with the indexes at which they took effect."""
        self._again: Final[Counter[int]] = Counter()
        """For each put, the number of times that it took effect after the first."""
        self._brought: Final[set[int]] = set()
        """Writes that were already in a log before any trail began."""
        self._denied: Final[dict[int, tuple[Located, bool]]] = {}
        """Rejected puts by id: the trail location of the reply, and whether the trails may lack an earlier attempt."""
        self._doubtful: Final[list[tuple[str, str, tuple[Located, ...]]]] = []
        """Suspected violations that an unrecorded retry would explain, as (client, description, trail locations).

        They are reported at the end, and only for clients that never retried a request.
        """
        self._promises: Final[defaultdict[str, list[_PendingOk]]] = defaultdict(list)
        self._latest_end = -math.inf
        """The time of the last record of the trail that ended most recently, on that replica's clock."""
        self._installed_in: Final[dict[str, int]] = {}
        """Per replica, the number of the message that Consensus was handling when it last installed a snapshot."""

    def times(self, name: int) -> int:
        """Return the number of times that the put with id `name` was observed to take effect."""
        return self._again[name] + 1 if name in self._applied else 0

    # --- replies -----------------------------------------------------------------------------------------------

    def deny(self, replica: ObservedProcess, put: ClientRequest, answer: str, here: Located) -> None:
        """Register a `redirect` or `fail` reply: the put must never be applied, unless it was sent more than once."""
        name = name_of(put.src, put.MID)
        if self._requests.times_asked(name) > 1:
            return
        is_doubtful = self._may_have_come_before(put, here)
        if name in self._applied:
            sentence = f"{replica.node} answers {answer} to the put {put.MID} of {put.src}, which is applied"
            self._report_denied_write(put.src, sentence, here, is_doubtful=is_doubtful)
        self._denied[name] = (here, is_doubtful)

    def _may_have_come_before(self, put: ClientRequest, here: Located) -> bool:
        """Return True if the client may have sent this put before, in a request that the trails do not show.

        A put with a `since` index may be retried at any later time (`docs/contract.md`), so any incomplete trail may
        hide it.
        """
        if (
            put.since is not None
            or self._replicas.unseen
            or any(each.gap_reason is not None for each in self._replicas)
        ):
            return not self._replicas.are_fully_observed
        return here.record.at < self._latest_end + LAST_REQUESTS_S

    def _report_denied_write(self, client: str, sentence: str, *places: Located, is_doubtful: bool) -> None:
        if is_doubtful:
            self._doubtful.append((client, sentence, places))
        else:
            self._violations.report(Rule.REJECTED_NOT_APPLIED, sentence, *places)

    def conclude(self) -> None:
        """Report the deferred violations of clients that never retried, and so are assumed to have no unobserved
        retries.
        """
        for client, sentence, places in self._doubtful:
            if client not in self._requests.repeating:
                self._violations.report(Rule.REJECTED_NOT_APPLIED, sentence, *places)

    def ended(self, here: Located) -> None:
        """Note the time at which a replica's trail ended."""
        self._latest_end = here.record.at

    def confirm(self, replica: ObservedProcess, put: ClientRequest, did: Did, here: Located) -> None:
        """Register an `ok` reply: the put must be committed, although it may not be applied yet."""
        if replica.gap_reason is None and not self._is_committed(put):
            n = did.n if did.actor == "consensus" else 0
            self._promises[replica.name].append(_PendingOk(put=put, n=n, place=here))

    def _is_committed(self, put: ClientRequest) -> bool:
        name = name_of(put.src, put.MID)
        return name in self._applied and name not in self._displaced

    # --- applied entries ---------------------------------------------------------------------------------------

    def bring(self, entries: Iterable[LoggedEntry]) -> None:
        """Register log entries that predate all trails, whose requests therefore cannot be observed."""
        writes = (entry.write for entry in entries if entry.write is not None)
        self._brought.update(name_of(write.client, write.MID) for write in writes)

    def applied(self, replica: ObservedProcess, batch: Applied, here: Located) -> None:
        """Check the puts in a batch of committed entries delivered to a state machine."""
        for index, entry in enumerate(batch.entries, start=batch.first):
            if entry.write is not None:
                self._applied_one(replica, index, entry.write, here)
            if index >= self._seen.stop:
                self._seen = range(self._seen.start if index == self._seen.stop else index, index + 1)

    def _applied_one(self, replica: ObservedProcess, index: int, write: LoggedWrite, here: Located) -> None:
        """Check that an applied put was requested by a client and was not rejected."""
        name = name_of(write.client, write.MID)
        if name in self._denied and self._requests.times_asked(name) == 1:
            denied, is_doubtful = self._denied.pop(name)
            sentence = f"{replica.node} applies the put {write.MID} of {write.client}, which was rejected"
            self._report_denied_write(write.client, sentence, denied, here, is_doubtful=is_doubtful)
        if index > self._last_index:
            self._take_effect(index, name, write, here)
        if index not in self._seen:
            self._displaced.discard(name)
        elif name not in self._applied:
            self._displaced.add(name)
        if name not in self._applied:
            self._applied.add(name)
            self._check_requested(replica, name, write, here)

    def _take_effect(self, index: int, name: int, write: LoggedWrite, here: Located) -> None:
        """Count the put with id `name`, applied at log `index`, as effective, unless deduplication suppresses it."""
        self._last_index = index
        while self._in_order and self._in_order[0][0] + DEDUPLICATION_WINDOW < index:
            del self._remembered[self._in_order.popleft()[1]]
        if name in self._remembered:
            if self._remembered[name] != hash(write):
                self.reused.setdefault((write.client, write.MID), here.place)
            return
        self._remembered[name] = hash(write)
        self._in_order.append((index, name))
        if name in self._applied:
            self._again[name] += 1

    def _check_requested(self, replica: ObservedProcess, name: int, write: LoggedWrite, here: Located) -> None:
        if self._requests.times_asked(name) > 0:
            self._violations.examined.add(Rule.WRITES_REQUESTED)
            return
        self._requests.unseen(write)
        if self._replicas.are_fully_observed and name not in self._brought:
            sentence = f"{replica.node} applies the put {write.MID} of {write.client}, which was never requested"
            self._violations.report(Rule.WRITES_REQUESTED, sentence, here)

    # --- acknowledged puts -------------------------------------------------------------------------------------

    def check_pending_oks(self, replica: ObservedProcess, took: Took) -> None:
        """Check that every put that a replica answered `ok` has been applied, once its state machine has handled
        `took`.

        Consensus replies `ok` and sends the entry to the state machine in one step. Any message that it sends to the
        state machine later therefore follows that entry, or follows a snapshot that includes it. The contents of such a
        snapshot are known only from what other replicas applied (Raft §7).
        """
        told_in = took.by[1] if took.by is not None and took.by[0] == "consensus" else 0
        if took.type == "TakeChunk":
            self._installed_in[replica.name] = told_in
        promised = self._promises.get(replica.name)
        if not promised:
            return
        for promise in promised:
            if promise.n <= told_in and self._is_broken(replica, promise):
                put = promise.put
                sentence = f"{replica.node} answers ok to the put {put.MID} of {put.src}, which is not committed"
                self._violations.report(Rule.OK_MEANS_COMMITTED, sentence, promise.place)
        self._promises[replica.name] = [promise for promise in promised if promise.n > told_in]

    def _is_broken(self, replica: ObservedProcess, promise: _PendingOk) -> bool:
        if replica.gap_reason is not None or self._is_committed(promise.put):
            return False
        is_in_snapshot = promise.n <= self._installed_in.get(replica.name, -1)
        return not is_in_snapshot or self._replicas.are_fully_observed
