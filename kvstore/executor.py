"""Works commands out, in order, into what the log is to say and what their clients are answered.

What scripts may call, and what they are told when they may not.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final
from weakref import ref

from kvstore.commands import transactions
from kvstore.commands.acl_users import DEFAULT, DIGEST_CALL, digest_reply
from kvstore.commands.permissions import Permissions, is_rule, permissions_of
from kvstore.commands.table import find, quoted
from kvstore.execution.blocking import BlockedCommand
from kvstore.execution.context import ExecutionContext, ScriptCallsFactory
from kvstore.execution.errors import OUT_OF_MEMORY, CommandError, TooLargeError, parse_integer, wrong_arity
from kvstore.execution.notifications import events, messages
from kvstore.execution.spec import Command
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import DATABASES
from kvstore.resp import replies
from kvstore.resp.replies import OK, Protocol
from messages.call import Call, Transaction
from messages.leadership import Usable
from messages.snapshot import Change
from messages.versions import FIRST

_NOT_ALLOWED: Final = "ERR This Redis command is not allowed from script"
_READ_ONLY: Final = "ERR Write commands are not allowed from read-only scripts."


class ScriptCalls:
    """Works out what one script calls, by `execute`; like a client, it has a database that it may change."""

    def __init__(
        self,
        execute: Callable[[Call], str],
        db: int,
        *,
        only_reads: bool,
        check: Callable[[Command, tuple[str, ...]], None] | None = None,
    ) -> None:
        """`check` raises `CommandError` for a command that the script's user may not call."""
        self._check: Final = check
        self._execute: Final = execute
        self._db = db
        self._only_reads: Final = only_reads

    def __call__(self, protocol: Protocol, arguments: tuple[str, ...]) -> str:
        """The answer, in RESP."""
        try:
            command = _allowed(arguments)
            if self._only_reads and "write" in command.flags:
                raise CommandError(_READ_ONLY)  # noqa: TRY301 - refused like all else
            if command.run is None:
                if self._check is not None:
                    self._check(command, arguments)
                return self._answered_here(command, arguments)
        except CommandError as refusal:
            return replies.error(str(refusal))
        return self._execute(Call(db=self._db, protocol=protocol, arguments=arguments))

    def _answered_here(self, command: Command, arguments: tuple[str, ...]) -> str:
        """What concerns a connection, or the node that a client is connected to."""
        match command.name, len(arguments):
            case "ping", 1:
                return "+PONG\r\n"
            case ("ping", 2) | ("echo", _):
                return replies.bulk(arguments[1])
            case "ping", _:
                raise wrong_arity("ping")
            case "select", _:
                db = parse_integer(arguments[1])
                if not 0 <= db < DATABASES:
                    raise CommandError("ERR DB index is out of range")
                self._db = db
                return OK
            case _:
                raise CommandError(_NOT_ALLOWED)


def _allowed(arguments: tuple[str, ...]) -> Command:
    try:
        command = find(arguments)
    except CommandError as refusal:
        if str(refusal).startswith("ERR wrong number"):
            raise CommandError("ERR Wrong number of args calling Redis command from script") from None
        raise CommandError(f"ERR Unknown Redis command '{quoted(arguments[0])}' called from script") from None
    if "noscript" in command.flags:
        raise CommandError(_NOT_ALLOWED)
    return command


TOO_NEW: Final = "ERR '{}' is too new for a node of this cluster: {}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure:
    """A command that raised what it never should: a bug, which changes nothing and is to be audited."""

    call: Call
    error: Exception


class BatchExecutor:
    """The commands of one log entry, on top of all that is committed.

    `index` is that of the entry, `now_ms` the leader's cluster time, in milliseconds since 1970. While records
    need more than `memory_max` bytes, what grows is refused. If the entry is not to be, forget all of this and its
    answers. New TTLs are extended by `uncertainty_ms`, by which the true time may be later.
    What is left to chance follows from `seed`, and from the other two.
    Commands that need more than what is `usable` are refused.
    """

    def __init__(
        self,
        keyspace: Keyspace,
        *,
        index: int,
        now_ms: int,
        memory_max: int | None = None,
        seed: object = None,
        usable: Usable = Usable(),  # noqa: B008  # it cannot be changed
        uncertainty_ms: int = 0,
    ) -> None:
        self._state = ExecutionContext(keyspace, index=index, now_ms=now_ms, seed=seed, uncertainty_ms=uncertainty_ms)
        self._state.calls = _script_calls_factory(ref(self))
        self._state.is_rule = is_rule
        self._users = keyspace.users
        self._are_users_changed = False
        """Whether the last call may have changed the users."""
        self._rights: Permissions | None = None
        """What whoever asks may, unless that is everything; also in transactions and scripts."""
        self._full = memory_max is not None and keyspace.bytes > memory_max
        self._usable: Final = usable
        self.needs = FIRST
        """The version of the data that the changes are of."""
        self.failures: list[Failure] = []
        self.blocked: BlockedCommand | None = None
        """What the last call waits for; nothing, when that was only a part of it, for then it may not wait."""

    @property
    def changes(self) -> tuple[Change, ...]:
        """What all of it changes. When that is nothing, the answers hold as soon as this node is known to lead."""
        return self._state.changes

    @property
    def bytes(self) -> int:
        """So much of a message between nodes the changes take."""
        return self._state.bytes

    @property
    def steps(self) -> int:
        """So many instructions scripts have taken, about."""
        return self._state.steps

    def ready(self) -> Iterator[tuple[int, str]]:
        """The keys that the last call has changed and that are there, by database."""
        for db, key in tuple(self._state.touched()):
            if self.type_of(db, key) is not None:
                yield db, key

    def type_of(self, db: int, key: str) -> str | None:
        """The type of what is under a key now, as records have it."""
        self._state.use(db, 2)
        value = self._state.value(key)
        return value and value.type

    def execute(self, call: Call) -> str:
        """Work out one command on top of those before it; its answer is what the client gets, a character a byte."""
        self._state.begin()
        self.blocked = None
        if self._are_users_changed:
            self._users, self._are_users_changed = self._state.users(), False
        if call.arguments == DIGEST_CALL.arguments:
            return digest_reply(self._users)
        try:
            self._rights = permissions_of(call.user or DEFAULT, self._users) if self._users or call.user else None
            if call.transaction is not None:
                return self._execute_all(call, call.transaction)
            answer = self._execute(call)
            waits = self._state.blocked
            if waits is not None and waits.arguments is call.arguments:
                self.blocked = waits
            return answer  # noqa: TRY300 - what was answered
        except (TooLargeError, CommandError) as refusal:
            self._state.abandon()
            return replies.error(str(refusal))
        except Exception as error:  # noqa: BLE001 - a bug in one command must not stop a replica
            self._state.abandon()
            self.failures.append(Failure(call=call, error=error))
            return replies.error(f"ERR internal error in '{call.arguments[0]}': nothing was changed")

    def _execute(self, call: Call) -> str:
        state = self._state
        if call.db != state.db or call.protocol != state.protocol:
            state.use(call.db, call.protocol)
        try:
            command = find(call.arguments)
            if self._rights is not None or self._full or command.needs > FIRST:
                self._check(command, call)
            assert command.run is not None, f"{command.name} is answered by the node that is asked"
            answer, changes = command.run(state, call.arguments)
        except CommandError as refusal:
            return replies.error(str(refusal))
        if changes:
            if command.needs > FIRST:
                self.needs = max(self.needs, command.needs)
            if command.may_write and command.name.startswith("acl|"):
                self._are_users_changed = True
            state.change(changes)
            if state.events:
                state.publish(messages(events(call.arguments, changes), state.events))
        return answer

    def _check(self, command: Command, call: Call) -> None:
        """Refuse what this user may not do, what grows where there is no room, and what not all members know."""
        if self._rights is not None:
            self._rights.check(command, call.arguments)
        if self._full and "denyoom" in command.flags:
            raise CommandError(OUT_OF_MEMORY)
        if command.needs > self._usable.version:
            raise CommandError(TOO_NEW.format(command.name, self._usable.obstacle))

    def _execute_all(self, call: Call, transaction: Transaction) -> str:
        """All of it or nothing: also when there is no room, and when a command has a bug."""
        if self._full and any(
            "denyoom" in find(each.arguments).flags for each in transaction.calls if type(each) is Call
        ):
            return replies.error(f"EXECABORT Transaction discarded because of: {OUT_OF_MEMORY}")
        state = self._state
        state.use(call.db, call.protocol)
        return transactions.execute_transaction(state, transaction, self._execute)


def _script_calls_factory(batch: "ref[BatchExecutor]") -> ScriptCallsFactory:
    """The way from scripts to its commands; did a batch refer to itself, only the garbage collector would free it."""

    def calls(db: int, /, *, only_reads: bool) -> ScriptCalls:
        there = batch()
        assert there is not None, "it works the script out"
        check = None if there._rights is None else there._rights.check
        return ScriptCalls(there._execute, db, only_reads=only_reads, check=check)

    return calls
