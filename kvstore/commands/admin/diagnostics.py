"""The table rows of MEMORY, SLOWLOG, MONITOR and the SAVE family, and the handlers of those that the leader runs."""

from typing import Final

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from protocol.resp import replies
from protocol.resp.text import ascii_lower


def memory_usage(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """MEMORY USAGE key [SAMPLES count]: the key's share of `used_memory`. All members count, so none are sampled."""
    options = arguments[3:]
    for at in range(0, len(options), 2):
        if ascii_lower(options[at]) != "samples" or at + 1 == len(options) or parse_integer(options[at + 1]) < 0:
            raise CommandError(SYNTAX)
    size = context.memory_bytes(arguments[2])
    return replies.null(context.protocol) if size is None else replies.integer(size), UNCHANGED


def save(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """SAVE: every acknowledged write is on disk already."""
    return replies.OK, UNCHANGED


def bgsave(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """BGSAVE [SCHEDULE]: like SAVE, with the reply that client libraries check for."""
    if [ascii_lower(option) for option in arguments[1:]] not in ([], ["schedule"]):
        raise CommandError(SYNTAX)
    return replies.simple("Background saving started"), UNCHANGED


def lastsave(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """LASTSAVE: the current time, because every write that was acknowledged until now is on disk."""
    return replies.integer(context.now_ms // 1000), UNCHANGED


_ADMIN: Final = "admin loading stale"

_MEMORY: Final = (
    Command("memory|stats", 2, "", "4.0.0", "Get this node's memory use"),
    Command(
        "memory|usage",
        -3,
        "readonly",
        "4.0.0",
        "Estimate the memory use of a key, in bytes",
        memory_usage,
        (KeySpec("RO", first=2),),
        usage="<key> [SAMPLES <count>]",
    ),
)

_SLOWLOG: Final = (
    Command("slowlog|get", -2, _ADMIN, "2.2.12", "Get this node's latest slow commands", usage="[<count>]"),
    Command("slowlog|len", 2, _ADMIN, "2.2.12", "Count the entries of this node's slow log"),
    Command("slowlog|reset", 2, _ADMIN, "2.2.12", "Clear this node's slow log"),
)

DIAGNOSTICS: Final = (
    Command("bgsave", -1, "admin noscript no_async_loading", "1.0.0", "Succeed, since all data is on disk", bgsave),
    Command(
        "lastsave",
        1,
        "loading stale fast",
        "1.0.0",
        "Get the current time, since all data is on disk",
        lastsave,
        categories="admin dangerous",
    ),
    Command("memory", -2, "", "4.0.0", "Inspect memory use", subcommands=_MEMORY),
    Command("monitor", 1, "admin noscript loading stale", "1.0.0", "Stream the commands of this node's clients"),
    Command("save", 1, "admin noscript no_async_loading no_multi", "1.0.0", "Succeed, since all data is on disk", save),
    Command("slowlog", -2, "", "2.2.12", "Inspect slow commands", subcommands=_SLOWLOG),
)
