"""Bugs of client sessions and of the resumable client core.

The simulator has no memory limit, backups or real crashes of Lua, and its clients do not flush. These tests of
`tests/client_failover/` cover the remaining risks:

- `test_session_can_delete_above_the_memory_limit`
- `test_sessions_are_not_keys_and_survive_a_flush`
- `test_large_reply_is_refused_without_loss_while_stored_replies_are_at_their_limit`
- `test_resent_script_is_marked_for_isolation`
- `test_application_that_disconnects_while_blocked_takes_no_element`
- `test_blocked_request_waits_only_for_the_rest_of_its_timeout`
- `test_subscriber_gets_no_position_after_its_node_has_skipped_messages`
"""

from functools import partial
from typing import Final

from tests.mutants.mutant import Edit, Mutant

_Mutant: Final = partial(Mutant, situation="sessions")
_LIFECYCLE: Final = "kvstore/commands/sessions/lifecycle.py"
_RUN: Final = "kvstore/commands/sessions/run.py"
_SUBSCRIBER: Final = "client_failover/subscriber.py"
_REQUESTS: Final = "client_failover/requests.py"
_SESSION: Final = "client_failover/session.py"
_ATTACHMENT: Final = "client_failover/attachment.py"
_STATE: Final = "client_failover/state.py"
_NOTICES: Final = "kvstore/gateway/attached.py"

EXACTLY_ONCE: Final = (
    _Mutant(
        name="result-does-not-fence-the-request",
        file=_LIFECYCLE,
        right="    return replies.array([]), [(name, SessionRecord(context.now_ms, number, session.user).encode())]\n",
        wrong="    return replies.array([]), UNCHANGED\n",
        bug="SESSION RESULT says that a request was not executed, and does not mark its number as used.",
        shows="The earlier node forwards the request late, and it executes as well as the copy that the client resent.",
    ),
    _Mutant(
        name="used-request-number-executes",
        file=_RUN,
        right="    if session is None or number <= session.number:\n",
        wrong="    if session is None:\n",
        bug="The leader executes a request whatever its number is.",
        shows="A frozen node wakes up and forwards a request that the client has long since sent elsewhere.",
    ),
    _Mutant(
        name="pipeline-recorded-by-its-last-command",
        file=_RUN,
        right="        has_changed = has_changed or overlay.has_changes\n",
        wrong="        has_changed = overlay.has_changes\n",
        bug="A pipeline that ends with a read or a failed condition counts as having changed nothing.",
        shows="After a lost reply the pipeline executes again, and its first read returns its own later write.",
    ),
    _Mutant(
        name="read-opens-a-session",
        file=_REQUESTS,
        right='            may_write = may_write or kind == "write"\n',
        wrong="            may_write = True\n",
        bug="The client sends reads in a session.",
        shows="A connection that only reads costs log entries.",
    ),
    _Mutant(
        name="session-stores-only-short-replies",
        file=_RUN,
        right="    stored = reply if _fits(characters, overlay) else",
        wrong="    stored = reply if characters <= 4096 else",
        bug="A session stores only as much of a reply as an entry logs for the gateways.",
        shows="A large element is popped, the connection breaks, and the client gets UNKNOWN in its place.",
    ),
    _Mutant(
        name="expired-session-means-not-executed",
        file=_SESSION,
        right="        if reason:\n            self.session = None\n",
        wrong='        if reply.startswith(b"-NOSESSION"):\n            self.session, count, items = None, 0, b""\n'
        "        elif reason:\n            self.session = None\n",
        bug="The client sends a request again if its session has expired.",
        shows="A request executes twice when its reply is lost and the cluster time jumps ahead.",
    ),
    _Mutant(
        name="closed-connection-keeps-its-session",
        file=_LIFECYCLE,
        right="[(name, None) for name in names if find_session(context, name) is not None] or UNCHANGED",
        wrong="UNCHANGED",
        bug="SESSION CLOSE leaves the session to expire.",
        shows="Short-lived connections fill the table of sessions.",
    ),
    _Mutant(
        name="blocking-pop-resent-without-asking",
        file=_REQUESTS,
        right='            if lost.cause == "refused" and has_session:\n',
        wrong='            if (lost.cause == "refused" or kind == "blocking") and has_session:\n',
        bug="The client assumes that a blocking command was still waiting when its connection broke.",
        shows="The element that was already popped for the client is lost.",
    ),
    _Mutant(
        name="database-not-restored",
        file=_STATE,
        right='        if name in {"auth", "select"}:\n',
        wrong='        if name == "auth":\n',
        bug="The client does not repeat SELECT on the next node.",
        shows="After a failover, the application reads and writes database 0.",
    ),
    _Mutant(
        name="queued-commands-not-restored",
        file=_STATE,
        right="            self.transaction.append(request)\n",
        wrong="",
        bug="The client restores MULTI on the next node, and not the commands that were queued.",
        shows="EXEC succeeds after a failover, and the queued commands have not executed.",
    ),
    _Mutant(
        name="lost-watch-is-ignored",
        file=_STATE,
        right="        self.has_lost_watch = self.is_watching\n",
        wrong="",
        bug="The client sends EXEC to a node that has not seen its WATCH.",
        shows="A transaction overwrites a change of its watched key.",
    ),
    _Mutant(
        name="replayed-messages-not-skipped",
        file=_SUBSCRIBER,
        right="        subscriptions.restart()\n",
        wrong="",
        bug="A subscriber does not skip the messages after its position that it has already received.",
        shows="Messages arrive twice after a failover.",
    ),
    _Mutant(
        name="missed-messages-not-replayed",
        file="kvstore/store/change_feed.py",
        right="            for run in published(self._buffer.messages(follow.since)):\n",
        wrong="            for run in published(()):\n",
        bug="A node resumes a subscriber at its own log index.",
        shows="The messages that were published during a failover never arrive.",
    ),
    _Mutant(
        name="subscriber-continues-after-a-gap",
        file=_SUBSCRIBER,
        right='            raise GapError(text_of(reply).partition(" ")[2])\n',
        wrong='            link.send((["SESSION", "MESSAGES"],))\n            reply = yield from next_reply()\n',
        bug="A subscriber takes a new position if its node lacks the old one.",
        shows="After a restart or a snapshot, messages are missing and the connection stays open.",
    ),
    _Mutant(
        name="waiting-client-gets-no-notices",
        file=_NOTICES,
        right="                if self._clients[connection].is_waiting:\n",
        wrong="                if False:\n",
        bug="A node is silent while a request waits.",
        shows="A client with a slow or blocking command takes a healthy node for frozen.",
    ),
    _Mutant(
        name="frozen-node-is-never-left",
        file=_ATTACHMENT,
        right="self._silence_s if link.has_notices else",
        wrong="math.inf if link.has_notices else",
        bug="The client waits for a reply for as long as its connection is open.",
        shows="A request to a frozen node, or on a stalled connection, never ends.",
    ),
    _Mutant(
        name="node-without-a-majority-keeps-its-clients",
        file=_NOTICES,
        right="        if self._discovery.is_master:\n",
        wrong="        if True:\n",
        bug="A node that has lost its majority does not tell its clients to move.",
        shows="A subscriber at a partitioned node gets no more messages.",
        also=(Edit(file="server/failover.py", right='return "except_readonly"', wrong='return "none"'),),
    ),
    _Mutant(
        name="crashing-request-is-sent-to-every-node",
        file=_REQUESTS,
        right="len(self.suspected) >= SUSPECTED_MAX or ",
        wrong="",
        bug="The client resends a request however many nodes have failed with it in flight.",
        shows="One request that crashes a node takes down the whole cluster.",
    ),
    _Mutant(
        name="session-open-to-every-user",
        file=_LIFECYCLE,
        right="session.user == context.user and ",
        wrong="",
        bug="The leader does not check the user of a session.",
        shows="Another user reads a stored reply.",
    ),
    _Mutant(
        name="pipeline-uses-the-default-users-session",
        file="kvstore/connections/pipeline.py",
        right="transaction=batch, user=user)",
        wrong="transaction=batch)",
        bug="The call for a session's pipeline does not name the user.",
        shows="The pipeline of any other user gets NOSESSION, and the client opens new sessions until it times out.",
    ),
    _Mutant(
        name="write-resent-without-a-session",
        file=_SESSION,
        right="            queue.set_in_flight(kind, in_doubt=left)\n",
        wrong="            queue.set_in_flight(kind)\n",
        bug="The client resends a lost write although its server has no sessions.",
        shows="A write executes twice when the connection of `connect` to a proxy breaks.",
        situation="without_sessions",
    ),
)
