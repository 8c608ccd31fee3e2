"""The way in which each kind of request is sent to a node, and its effect on the connection's state."""

from typing import Final

from client_failover.attachment import Attachment
from client_failover.blocking import block
from client_failover.commands import NOT_QUEUED, Kind, is_bare, kind_of, local_error
from client_failover.frames import error_reply
from client_failover.link import GiveUpError, Steps
from client_failover.requests import EXHAUSTED, RUN_COMMANDS_MAX, RequestQueue
from client_failover.session import SessionWriter
from client_failover.tracking import PING
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

_RUN_COMMANDS_MIN: Final = 8


class Dispatcher:
    """The sender of the requests at the head of a queue, one step at a time."""

    def __init__(self, node: Attachment, queue: RequestQueue, writer: SessionWriter) -> None:
        self._node: Final = node
        self._link: Final = node.link
        self._state: Final = node.state
        self._queue: Final = queue
        self._writer: Final = writer
        self._run_max = RUN_COMMANDS_MAX
        """The length of the next run. A node may execute only the first command, and the rest is then sent again."""

    def dispatch(self, request: Request, kind: Kind) -> Steps[None]:
        """Return the step for the first request, and for those that can go with it. The connection has a node."""
        attempts = self._queue.attempts
        if attempts is not None and attempts.are_exhausted:
            raise GiveUpError(EXHAUSTED)
        if self._state.transaction is not None and ascii_lower(request[0]) not in NOT_QUEUED:
            return self._enqueue()
        match "write" if kind == "state" and is_bare(request, "multi") else kind:
            case "read" | "write" | "feed" | "discovery":
                return self._send_run()
            case "blocking":
                return block(self._node, self._queue, self._writer)
            case "exec":
                return self._execute_transaction(request)
            case "subscribe":
                return self._subscribe(request)
            case _:
                is_tracking = [ascii_lower(word) for word in request[:2]] == ["client", "tracking"]
                return self._set_tracking(request) if is_tracking else self._change_state(request)

    def handle_locally(self, request: Request) -> bool:
        """Reply to a request that never reaches a node. Return False if it ends the connection."""
        name, queue, state = ascii_lower(request[0]), self._queue, self._state
        if name in {"quit", "post", "host:"}:  # the latter are HTTP, which a web page may have made a browser send
            queue.complete(b"+OK\r\n" if name == "quit" else b"")
            return False
        if name == "client":
            mode, was_off = ascii_lower(request[2]) if len(request) == 3 else "", state.reply_mode == "off"
            if mode == "on":
                state.set_reply_mode("on")
            queue.complete({"on": b"+OK\r\n", "off": b"", "skip": b""}.get(mode, error_reply("ERR syntax error")))
            if mode in {"off", "skip"}:
                state.set_reply_mode("off" if mode == "off" or was_off else "skip")
        else:
            queue.complete(error_reply(local_error(request)))
            state.tracking.doubt_caching()
        return True

    def _set_tracking(self, request: Request) -> Steps[None]:
        tracking = self._state.tracking
        try:
            target = tracking.target_of(request)
        except LookupError as error:
            return self._queue.complete(error_reply(str(error)))
        self._link.send((PING, request))
        yield from self._queue.next_reply()
        if (reply := (yield from self._queue.next_reply()))[:1] != b"-":
            tracking.record(request, target)
            tracking.confirm(self._link.now)
        return self._queue.complete(reply)

    def _change_state(self, request: Request) -> Steps[None]:
        name, state = ascii_lower(request[0]), self._state
        is_login = name in {"auth", "reset"} or (name == "hello" and "auth" in map(ascii_lower, request[2:]))
        if is_login and self._writer.session is not None:
            yield from self._writer.close()  # it belongs to the present user
        self._link.send((request,))
        reply = yield from self._queue.next_reply()
        if name == "watch" and state.transaction is None:
            state.watch()
        elif reply[:1] != b"-":
            state.record(request)
            self._node.set_authenticated(is_login or self._node.is_authenticated)
        elif reply.startswith(b"-NOPERM"):
            state.note_library(request)
        state.tracking.learn_id(request, reply)
        self._queue.complete(reply)
        if name == "reset":
            yield from self._node.update_position()
        if is_login and reply[:1] != b"-":
            yield from self._node.check_after_login()
        elif is_login and name == "hello":
            self._node.detach()  # it may have logged in before it failed

    def _subscribe(self, request: Request) -> Steps[None]:
        self._queue.output.append((yield from self._node.subscriber.subscribe(request, self._node.next_reply)))
        self._queue.complete(b"")

    def _send_run(self) -> Steps[None]:
        """Send the leading commands and whole transactions. Any other transaction is opened on the connection.

        So is a single one that writes. If the node is frozen, its EXEC is then never sent, and so is not in doubt.
        """
        queue, state = self._queue, self._state
        is_stateless = len(queue.waiting) > 1 and not (state.is_in_transaction or state.needs_own_connection)
        with_transactions = is_stateless and state.reply_mode != "skip" and self._link.has_notices
        run, may_write = queue.leading(self._run_max, with_transactions=with_transactions)
        self._run_max = min(2 * self._run_max, RUN_COMMANDS_MAX)
        if not run or (may_write and queue.transactions.get(0) == len(queue.waiting)):
            yield from self._change_state(queue.waiting[0])
        elif not may_write:
            yield from self._read(run)
        elif (outcome := (yield from self._writer.write(run, "write"))) is not None:
            if outcome[1] < len(run) and self._writer.session is not None:
                self._run_max = min(2 * outcome[1] + _RUN_COMMANDS_MIN, RUN_COMMANDS_MAX)
            if outcome[1] < queue.transactions.get(0, 0):  # the node rejects a command in it
                yield from self._change_state(run[0])
            else:
                queue.complete(*outcome)

    def _read(self, run: list[Request]) -> Steps[None]:
        """Send reads. The replies to a transaction are delivered together, so that a failover repeats all of it."""
        queue, transactions, position = self._queue, self._queue.transactions, 0
        self._link.send(run)
        while position < len(run):
            queue.set_in_flight("read")
            replies = queue.poll_reply() or (yield from queue.next_reply())
            count = transactions[position] if position in transactions and replies[:1] != b"-" else 1
            for _ in range(count - 1):
                replies += queue.poll_reply() or (yield from queue.next_reply())
            queue.complete(replies, count)
            position += count
            if not transactions and position < len(run):
                position += queue.complete_values(len(run) - position)

    def _enqueue(self) -> Steps[None]:
        queue = self._queue
        run = queue.leading_queued()
        self._link.send(run)
        for request in run:
            queue.set_in_flight("read")
            reply = yield from queue.next_reply()
            self._state.enqueue(request, is_rejected=reply[:1] == b"-")
            queue.complete(reply)

    def _execute_transaction(self, request: Request) -> Steps[None]:
        state, queue = self._state, self._queue
        if state.transaction is not None and state.has_lost_watch and not state.is_aborted and len(request) == 1:
            yield from self._node.call(["DISCARD"])
            reply = state.lost_watch_reply
        elif state.is_aborted or all(kind_of(each) in {"read", "feed"} for each in state.transaction or ()):
            queue.set_in_flight("read")
            self._link.send((request,))
            reply = yield from queue.next_reply()
        elif (outcome := (yield from self._writer.write([request], "exec"))) is not None:
            reply = outcome[0]
        else:
            return
        if state.transaction is not None:
            state.record_exec(reply)
        queue.complete(reply)
