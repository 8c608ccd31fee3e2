"""Bugs in the handling of clients that time out during a long script, and in the throttling of scripts."""

from functools import partial
from typing import Final

from tests.mutants.mutant import Mutant

_LEADER: Final = "kvstore/store/leader.py"
_SUPERVISOR: Final = "kvstore/lua/node_supervisor.py"
_mutant: Final = partial(Mutant, situation="timed_out_clients")

TIMED_OUT_CLIENTS: Final = (
    _mutant(
        name="timeout-withdraws-another-clients-request",
        file="kvstore/store/scheduler.py",
        right=" if each.number == number and each.client == client), None)",
        wrong=" if each.asked.ends is msgspec.UNSET), None)",
        bug="A cancellation takes the first request in the queue, whatever its client.",
        shows="A client that still waits is told that it has closed its connection.",
    ),
    _mutant(
        name="every-waiting-script-is-withdrawn",
        file=_LEADER,
        right="and has_command(call, SCRIPT_CALLS)",
        wrong="and False",
        bug="The script of a client that has timed out is withdrawn untried.",
        shows="A lock is never released.",
    ),
    _mutant(
        name="every-resent-copy-executes",
        file=_LEADER,
        right="self._waiting.drop_if_resent(request):",
        wrong="self._waiting.drop_if_resent(request) and False:",
        bug="The script of a departed client executes although the same call waits behind it.",
        shows="A client that resends during a stall multiplies the work.",
    ),
    _mutant(
        name="last-resent-copy-is-dropped",
        file="kvstore/store/scheduler.py",
        right="last is not None and last is not request",
        wrong="last is not None",
        bug="A departed client's script counts as a copy of itself.",
        shows="A lock is never released.",
    ),
    _mutant(
        name="copy-of-a-waiting-client-is-dropped",
        file="kvstore/store/scheduler.py",
        right="return request.is_abandoned and ",
        wrong="return ",
        bug="A script is dropped for an identical one, although its client still waits.",
        shows="That client is told that it has closed its connection.",
    ),
    _mutant(
        name="abandoned-script-keeps-its-jobs",
        file="kvstore/executor.py",
        right="if self._is_abandoned:",
        wrong="if False:",
        bug="A script commits although nobody reads the data in its reply.",
        shows="A worker times out behind a long script, and its job is lost.",
    ),
    _mutant(
        name="abandoned-script-keeps-a-numeric-job",
        file="kvstore/execution/withdrawal.py",
        right="return not self._lines.isdisjoint(_NUMBER_OR_STATUS.findall(reply))",
        wrong="return False",
        bug="A bare number never counts as data, even if the script has popped it.",
        shows="A worker times out behind a long script, and the ID of its job is lost.",
    ),
    _mutant(
        name="discarded-copies-throttle-a-waiting-client",
        file=_SUPERVISOR,
        right="has_left and run.began_abandoned",
        wrong="has_left and is_quick",
        bug="A script is blamed for the clients that have timed out during another's stall.",
        shows="After two discards, the call of a client that still waits fails as throttled.",
    ),
    _mutant(
        name="slow-copies-throttle-a-waiting-client",
        file=_SUPERVISOR,
        right="_charge(self._bystanders, run, Cause.CLIENT_LEFT)",
        wrong="_charge(self.throttle, run, Cause.CLIENT_LEFT)",
        bug="The slow calls of departed clients count against all calls of their script.",
        shows="After two of them, the call of a client that still waits fails as throttled.",
    ),
    _mutant(
        name="abandoned-transaction-commits-without-its-script",
        file="kvstore/executor.py",
        right=r'if self._is_abandoned and "\r\n-" in reply:',
        wrong="if False:",
        bug="The transaction of a departed client continues after its throttled script.",
        shows="A job leaves its outbox, and never reaches its queue.",
    ),
    _mutant(
        name="long-script-is-not-held",
        file="kvstore/store/held_entry.py",
        right="is_held = batch.late_taker is not None",
        wrong="is_held = False",
        bug="A long script commits before the leader has read the cancellations that arrived meanwhile.",
        shows="A worker times out during its own script, and its job is lost.",
    ),
    _mutant(
        name="tick-that-ran-the-script-counts",
        file=_LEADER,
        right="at > held.proposal.at or not self._behaviour.skips_tick_of_held_script",
        wrong="True",
        bug="The tick in which a long script has run counts as the first of the two for which its entry is held.",
        shows="The entry is proposed before its client's cancellation is read, and its job is lost.",
    ),
    _mutant(
        name="long-script-shares-its-batch-with-pops",
        file=_SUPERVISOR,
        right="short is None and call.follows_pops",
        wrong="False",
        bug="A pop waits for the long script that follows it in its batch.",
        shows="The client of the pop times out, and its job is lost.",
    ),
    _mutant(
        name="abandoned-pop-of-a-shared-request-executes",
        file="kvstore/commands/sessions/run.py",
        right="commands = wanted_parts(call, caller.discarded)",
        wrong="pass",
        bug="A pop executes if the proxy has sent it together with a script.",
        shows="Both clients time out, and the job is lost.",
    ),
    _mutant(
        name="command-after-a-withdrawn-pop-executes",
        file="kvstore/execution/withdrawal.py",
        right="tuple(takewhile(",
        wrong="tuple(filter(",
        bug="A pipeline continues after its withdrawn pop.",
        shows="A list is deleted although its job was not moved.",
    ),
    _mutant(
        name="timeout-behind-a-login-is-forgotten",
        file="kvstore/gateway/timed_out.py",
        right="                client.has_timed_out = True\n",
        wrong="                pass\n",
        bug="The leader does not learn that the client of a new connection has timed out.",
        shows="The first request of a connection takes a job, which is lost.",
    ),
    _mutant(
        name="throttled-script-is-refused-untried",
        file="kvstore/lua/throttle.py",
        right="max((self._budget_s - used_s) / 3, FLOOR_S)",
        wrong="(self._budget_s - used_s) / 3 * (used_s < self._budget_s / 2)",
        bug="A throttled script gets no time once the failing calls have used half of its budget.",
        shows="A call without any work fails, because similar ones never end.",
    ),
    _mutant(
        name="paced-reply-of-a-session-is-never-sent",
        file=_LEADER,
        right="request.reply_at = self._now.at + RETRY_PACE_S",
        wrong="request.reply_at = self._now.at + (RETRY_PACE_S if request.asked.call.session is UNSET else 1e6)",
        bug="The leader keeps the error of a session's retry loop.",
        shows="A client of the proxy gets no reply.",
    ),
)
