"""Bugs in the proxy, and in the connections that its clients share."""

from functools import partial
from typing import Final

from tests.mutants.mutant import Mutant

_LIFECYCLE: Final = "typed_raft/proxy/lifecycle.py"
_STOP: Final = "typed_raft/proxy/graceful_stop.py"
_PROXIED: Final = "client_failover/sharing/proxied.py"
_REFUSAL: Final = "client_failover/sharing/refusal.py"
_SHARED: Final = "client_failover/sharing/shared.py"
_conversations: Final = partial(Mutant, played_by="conversations")
_outages: Final = partial(Mutant, played_by="outages")
_rough: Final = partial(Mutant, played_by="rough")

PROXY: Final = (
    _conversations(
        name="proxy-sends-the-writes-of-a-client-that-timed-out",
        file=_LIFECYCLE,
        right="(OPEN, []),\n        Event.TIMEOUT: (ENDED, [DISCARD, WITHDRAW, END_SESSION]),",
        wrong="(OPEN, []),\n        Event.TIMEOUT: (ENDED, [DISCARD, END_SESSION]),",
        bug="The requests of a client that has timed out stay in its queue.",
        shows="The client resends a write during an outage, and both copies execute.",
    ),
    _conversations(
        name="proxy-stops-without-lingering",
        file=_LIFECYCLE,
        right="Event.LINGER: (LINGERING, [DISCARD, END_SESSION]),",
        wrong="Event.LINGER: (ENDED, [DISCARD, END_SESSION]),",
        bug="A stopping proxy closes a socket although its client may still send.",
        shows="The reset destroys the reply to a write, which the client then repeats.",
    ),
    _rough(
        name="proxy-keeps-the-session-of-a-client-that-has-left",
        file=_LIFECYCLE,
        right="Event.END: (ENDED, [DISCARD, END_SESSION]),",
        wrong="Event.END: (ENDED, [DISCARD]),",
        bug="The session does not learn that its client's input has ended.",
        shows="A client disconnects, and keeps its place for ever.",
    ),
    _rough(
        name="proxy-lacks-a-transition-for-a-late-eof",
        file=_LIFECYCLE,
        right="        Event.EOF: (REFUSING, []),\n",
        wrong="",
        bug="The table has no row for a client that half-closes while its requests are refused.",
        shows="The proxy has an unexpected error.",
    ),
    _outages(
        name="proxy-stops-in-a-transaction",
        file=_STOP,
        right="            return False\n        return not core.ends_in_transaction()",
        wrong="            return False\n        return True",
        bug="A stopping proxy takes a pause in a transaction for a good moment.",
        shows="ioredis sends the rest on its next connection, without the WATCH or the MULTI.",
    ),
    _outages(
        name="proxy-stops-between-the-pieces-of-a-pipeline",
        file=_STOP,
        right="is_recent = self._pieces.may_be_continued and self._activity.has_recent_submit",
        wrong="is_recent = False",
        bug="A stopping proxy takes each piece for a whole pipeline.",
        shows="redis-py resends the pipeline, and its first writes execute twice.",
    ),
    _rough(
        name="proxy-loses-the-withheld-byte",
        file="typed_raft/proxy/client_socket.py",
        right="        self.withheld = data[-1:]\n",
        wrong="",
        bug="The last byte of the replies, which a stopping proxy keeps back, is never sent.",
        shows="A write executes, and its client gets no complete reply.",
    ),
    _rough(
        name="proxy-counts-a-freed-client-as-departed",
        file="typed_raft/proxy/clients.py",
        right="if client in self.open:\n            self._departed[",
        wrong="if True:\n            self._departed[",
        bug="A client that was rejected or freed is noted as one that can give way.",
        shows="The proxy believes that it has more room than its limit.",
    ),
    _outages(
        name="proxy-does-not-watch-the-fast-path",
        file="typed_raft/proxy/client.py",
        right="self._fast_path.is_waiting or clients.denial()",
        wrong="clients.denial()",
        bug="The session never learns that a request on the fast path has stalled.",
        shows="redis-py gets no keepalives, and times out with a job that it has popped.",
    ),
    _outages(
        name="proxy-invites-a-resend-after-a-write",
        file=_PROXIED,
        right="not (queue.in_doubt or queue.may_follow_write)",
        wrong="not queue.in_doubt",
        bug="The rest of a pipeline that has written gets `LOADING`.",
        shows="redis-py resends the pipeline, and the write executes twice.",
    ),
    _outages(
        name="proxy-does-not-put-a-popped-element-back",
        file=_PROXIED,
        right="        if not (is_blocking_pop(request) or self._is_lone_request) or",
        wrong="        if is_blocking_pop(request):\n            return False\n        if not self._is_lone_request or",
        bug="The reply to the blocking pop of a client that has left is dropped.",
        shows="A worker times out in an outage, and its job is lost without a line in the log.",
    ),
    _outages(
        name="proxy-does-not-put-a-lone-pop-back",
        file=_PROXIED,
        right="return is_alone and self._is_abandoned(self.requests[0])",
        wrong="return False",
        bug="Only blocking pops are undone.",
        shows="A worker's LPOP times out in an outage, and its job is lost.",
    ),
    _outages(
        name="proxy-puts-a-key-back-without-its-expiry",
        file=_PROXIED,
        right="with_expiry(self._reverse, expiries), None",
        wrong="self._reverse, None",
        bug="The undo of a pop ignores the expiry that the key had.",
        shows="A ticket with a TTL is valid for ever.",
    ),
    _outages(
        name="proxy-loses-the-expiry-of-a-shared-pop",
        file=_SHARED,
        right="share.ticket = ticket = ticket or self.writer.give_away()",
        wrong="pass",
        bug="A client does not learn which session has executed its shared pop.",
        shows="The key returns without its expiry.",
    ),
    _outages(
        name="leader-keeps-no-expiry-for-a-pop",
        file="kvstore/commands/sessions/run.py",
        right="lifecycle.record_expiries(context, name, number, session.user, expiries)",
        wrong="pass",
        bug="The expiry of a key from which a session has popped is not stored.",
        shows="The proxy puts the key back without it.",
    ),
    _outages(
        name="connect-gives-up-a-blocking-pop",
        file="client_failover/connection.py",
        right="        if not self._outwaits_outage:\n            raise error\n",
        wrong="        raise error\n",
        bug="A blocking pop that is in doubt fails at the time limit, like any other write.",
        shows="A worker gets `UNKNOWN` in a long outage, and the job that it has taken is lost.",
    ),
    _outages(
        name="proxy-keeps-its-first-timeout",
        file="client_failover/nodes.py",
        right="return timeout_s if self.cluster.id else min(",
        wrong="return min(",
        bug="The short timeout of a proxy that has reached no cluster applies for ever.",
        shows="Workers get errors early in an outage.",
    ),
    _outages(
        name="proxy-lets-the-read-after-a-pop-time-out",
        file="typed_raft/proxy/keepalive.py",
        right="if may_write or queue.has_popped else",
        wrong="if may_write else",
        bug="The read after a pop gets keepalives as late as any other.",
        shows="huey times out while it checks the job that it has popped, and drops that job.",
    ),
    _outages(
        name="proxy-lets-any-other-read-time-out",
        file="typed_raft/proxy/keepalive.py",
        right="READ_FIRST_S: Final = 100.0",
        wrong="READ_FIRST_S: Final = math.inf",
        bug="A read gets no keepalives unless it follows a pop.",
        shows="Celery times out after 120 s, and drops the result of a task.",
    ),
    _outages(
        name="proxy-refuses-a-shared-write-that-is-in-doubt",
        file=_PROXIED,
        right="Handback(str(error), in_doubt, is_outage=True)",
        wrong="Handback(str(error), 0, is_outage=True)",
        bug="At its time limit, a share forgets that it has been sent.",
        shows="A write executes although its reply says that it has not.",
    ),
    _outages(
        name="proxy-forgets-a-refused-watch",
        file=_REFUSAL,
        right="            state.note_refused_watch()\n",
        wrong="            pass\n",
        bug="The transaction after a refused WATCH is not aborted.",
        shows="It executes unguarded once the cluster is back.",
    ),
    _outages(
        name="proxy-continues-after-a-refused-select",
        file=_REFUSAL,
        right="        self.ends_connection |= _affects_later_requests(request)\n",
        wrong="",
        bug="A connection stays open after its SELECT was refused.",
        shows="ioredis ignores the error, and writes to the wrong database.",
    ),
    _conversations(
        name="proxy-gives-shared-replies-to-the-wrong-clients",
        file=_SHARED,
        right="self._owners = deque(shares)",
        wrong="self._owners = deque(reversed(shares))",
        bug="The owners of a shared run are noted in another order than its requests.",
        shows="Two clients send at the same time, and each gets the other's reply.",
    ),
    _conversations(
        name="proxy-resends-a-withdrawn-share",
        file=_SHARED,
        right="is_unwanted = share.is_withdrawn or share.replacements != replacements",
        wrong="is_unwanted = share.replacements != replacements",
        bug="A shared connection sends the requests of a client that has timed out.",
        shows="The client resends a write during an outage, and both copies execute.",
    ),
)
