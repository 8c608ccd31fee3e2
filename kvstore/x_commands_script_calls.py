"""What scripts may call, and what they are told when they may not."""

from collections.abc import Callable
from typing import Final

from kvstore.commands.table import find, quoted
from kvstore.execution.errors import Refusal, whole, wrong_number
from kvstore.execution.spec import Command
from kvstore.keyspace.records import DATABASES
from kvstore.resp import replies
from kvstore.resp.replies import OK, Protocol
from messages.call import Call

_NOT_ALLOWED: Final = "ERR This Redis command is not allowed from script"
_ONLY_READS: Final = "ERR Write commands are not allowed from read-only scripts."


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
        """`check` raises `Refusal` for a command that the script's user may not call."""
        self._check: Final = check
        self._execute: Final = execute
        self._db = db
        self._only_reads: Final = only_reads

    def __call__(self, protocol: Protocol, arguments: tuple[str, ...]) -> str:
        """The answer, in RESP."""
        try:
            command = _allowed(arguments)
            if self._only_reads and "write" in command.flags:
                raise Refusal(_ONLY_READS)  # noqa: TRY301 - refused like all else
            if command.run is None:
                if self._check is not None:
                    self._check(command, arguments)
                return self._answered_here(command, arguments)
        except Refusal as refusal:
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
                raise wrong_number("ping")
            case "select", _:
                db = whole(arguments[1])
                if not 0 <= db < DATABASES:
                    raise Refusal("ERR DB index is out of range")
                self._db = db
                return OK
            case _:
                raise Refusal(_NOT_ALLOWED)


def _allowed(arguments: tuple[str, ...]) -> Command:
    try:
        command = find(arguments)
    except Refusal as refusal:
        if str(refusal).startswith("ERR wrong number"):
            raise Refusal("ERR Wrong number of args calling Redis command from script") from None
        raise Refusal(f"ERR Unknown Redis command '{quoted(arguments[0])}' called from script") from None
    if "noscript" in command.flags:
        raise Refusal(_NOT_ALLOWED)
    return command
