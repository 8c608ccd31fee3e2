"""`WAIT` and `WAITAOF`. An acknowledged write is durable on a majority, so only a request for more has to block."""

from typing import Final

from kvstore.execution.blocking import REPLICAS, BlockedCommand, parse_block_ms
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, parse_integer, parse_non_negative
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from protocol.resp import replies
from protocol.resp.text import ascii_lower


def wait(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """WAIT numreplicas timeout, and WAITAOF numlocal numreplicas timeout. Every replica syncs before it counts."""
    if _is_aof(arguments) and parse_integer(arguments[1]) not in {0, 1}:
        raise CommandError("ERR value is out of range, value must between 0 and 1")
    wanted = wanted_replicas(arguments)
    parse_block_ms(arguments[-1])
    if wanted > context.replicas:
        context.blocked = BlockedCommand(arguments, (), REPLICAS)
    return reply_with(arguments, context.replicas), UNCHANGED


def wanted_replicas(arguments: tuple[str, ...]) -> int:
    """Return the number of replicas that WAIT or WAITAOF asks for."""
    return parse_non_negative(arguments[-2]) if _is_aof(arguments) else parse_integer(arguments[-2])


def reply_with(arguments: tuple[str, ...], replicas: int) -> str:
    """Return the reply to WAIT or WAITAOF if this many replicas have the client's writes."""
    count = replies.integer(replicas)
    return replies.array([replies.integer(1), count]) if _is_aof(arguments) else count


def _is_aof(arguments: tuple[str, ...]) -> bool:
    return ascii_lower(arguments[0]) == "waitaof"


WAIT_COMMANDS: Final = (
    Command("wait", 3, "blocking", "3.0.0", "Wait until replicas have all earlier writes", wait, categories="blocking"),
    Command("waitaof", 4, "blocking", "7.2.0", "Wait until earlier writes are on disk", wait, categories="blocking"),
)
