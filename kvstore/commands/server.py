"""Connection, pub/sub and server commands.

Only `CONFIG SET` and `PUBLISH` have handlers here, because they go through the log. Rows without a handler are handled
locally by the node that the client is connected to.
"""

from typing import Final

from kvstore.commands import acl_users, transactions
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, wrong_arity
from kvstore.execution.notifications import EVENTS, flags_of
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.records import SETTING
from kvstore.resp.replies import OK
from kvstore.resp.text import ascii_lower
from messages.call import OLD_MAX_S


def config_set(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """CONFIG SET notify-keyspace-events flags: change the only setting that clients may change, on all nodes."""
    _, _, *words = arguments
    if len(words) % 2:
        raise wrong_arity("config|set")
    flags = state.record(EVENTS) or ""
    for name, value in zip(words[::2], words[1::2], strict=True):
        if SETTING + ascii_lower(name) != EVENTS:
            raise CommandError(
                f"ERR CONFIG SET failed (possibly related to argument '{name}') - it cannot be changed here"
            )
        found = flags_of(value)
        if found is None:
            raise CommandError(
                f"ERR CONFIG SET failed (possibly related to argument '{name}') - "
                "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
            )
        flags = found
    return OK, [(EVENTS, flags or None)] if flags != (state.record(EVENTS) or "") else UNCHANGED


def publish(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PUBLISH channel message: append the message to the log, so that every node gets it once and in the same order.

    The client's own node replaces the reply with its number of subscribers.
    """
    _, channel, text = arguments
    state.publish([(channel, text)])
    return ":0\r\n", UNCHANGED


_LOOK_ALL: Final = (KeySpec("RO", last=-1),)
_FREE: Final = "noscript loading stale fast no_auth allow_busy"
_OWN: Final = "noscript loading stale"
_QUICK: Final = "loading stale fast"
_ADMIN: Final = "admin noscript loading stale"

_CLIENT: Final = (
    Command("client|getname", 2, _OWN, "2.6.9", "The name of this connection"),
    Command("client|id", 2, _OWN, "5.0.0", "The number of this connection"),
    Command("client|info", 2, _OWN, "6.2.0", "What is known of this connection"),
    Command("client|list", -2, _ADMIN, "2.4.0", "What is known of this node's connections"),
    Command("client|no-evict", 3, _ADMIN, "7.0.0", "Taken note of; no connection is evicted"),
    Command("client|setinfo", 4, _OWN, "7.2.0", "Say which library speaks, and its version"),
    Command("client|setname", 3, _OWN, "2.6.9", "Give this connection a name"),
)

_ACL: Final = (
    Command("acl|cat", -2, _OWN, "6.0.0", "Categories of commands, or the commands of one"),
    Command("acl|deluser", -3, _ADMIN, "6.0.0", "Remove users", acl_users.deluser, may_write=True),
    Command("acl|getuser", 3, _ADMIN, "6.0.0", "What a user may", acl_users.getuser),
    Command("acl|list", 2, _ADMIN, "6.0.0", "What all users may, as rules", acl_users.listed),
    Command(
        "acl|setuser", -3, _ADMIN, "6.0.0", "Make a user, or change what it may", acl_users.setuser, may_write=True
    ),
    Command("acl|users", 2, _ADMIN, "6.0.0", "The names of all users", acl_users.names),
    Command("acl|whoami", 2, _OWN, "6.0.0", "The user of this connection"),
)

_COMMAND: Final = (
    Command("command|count", 2, "loading stale", "2.8.13", "How many commands there are"),
    Command("command|docs", -2, "loading stale", "7.0.0", "What commands are for"),
    Command("command|getkeys", -4, "loading stale", "2.8.13", "Which arguments of a command are keys"),
    Command("command|info", -2, "loading stale", "2.8.13", "How commands are called"),
    Command("command|list", -2, "loading stale", "7.0.0", "The names of all commands"),
)

CONNECTION: Final = (
    Command("auth", -2, _FREE, "1.0.0", "Give the password"),
    Command("client", -2, "", "2.4.0", "What concerns connections", subcommands=_CLIENT),
    Command("command", -1, "loading stale", "2.8.13", "What concerns commands", subcommands=_COMMAND),
    Command("echo", 2, _QUICK, "1.0.0", "Answer what was sent"),
    Command("hello", -1, _FREE, "6.0.0", "Choose the version of the protocol"),
    Command("ping", -1, "fast", "1.0.0", "Ask whether anybody is there"),
    Command("quit", -1, _FREE, "1.0.0", "Close this connection"),
    Command("readonly", 1, _QUICK, "3.0.0", f"Let this node answer reads, up to {OLD_MAX_S:.0f} s old"),
    Command("readwrite", 1, _QUICK, "3.0.0", "End that"),
    Command("reset", 1, _FREE, "6.2.0", "Make this connection as it was in the beginning"),
    Command("select", 2, _QUICK, "1.0.0", "Choose a database, 0 to 15"),
)

_LISTENING: Final = "pubsub noscript loading stale"
_TOLD: Final = "pubsub loading stale"

_PUBSUB: Final = (
    Command("pubsub|channels", -2, _TOLD, "2.8.0", "To which channels clients of this node listen"),
    Command("pubsub|numpat", 2, _TOLD, "2.8.0", "To how many patterns they do"),
    Command("pubsub|numsub", -2, _TOLD, "2.8.0", "How many of them listen to a channel"),
)

PUBSUB: Final = (
    Command("psubscribe", -2, _LISTENING, "2.0.0", "Listen to all channels that match a pattern"),
    Command("publish", 3, f"{_TOLD} fast", "2.0.0", "Say something there", publish, may_write=True),
    Command("pubsub", -2, "", "2.8.0", "What concerns channels", subcommands=_PUBSUB),
    Command("punsubscribe", -1, _LISTENING, "2.0.0", "Listen to a pattern no more"),
    Command("subscribe", -2, _LISTENING, "2.0.0", "Listen to channels"),
    Command("unsubscribe", -1, _LISTENING, "2.0.0", "Listen to them no more"),
)

_CONFIG: Final = (
    Command("config|get", -3, _ADMIN, "2.0.0", "Settings that clients ask for"),
    Command(
        "config|set",
        -4,
        _ADMIN,
        "2.0.0",
        "Which keyspace events are told",
        config_set,
        may_write=True,
    ),
)

_RAFT: Final = (
    Command("raft|invite", 2, _ADMIN, "7.0.0", "An invitation for a new machine, as JSON"),
    Command("raft|members", 2, _ADMIN, "7.0.0", "Who belongs to this cluster, as JSON"),
    Command("raft|promote", 4, _ADMIN, "7.0.0", "Let a learner vote"),
    Command("raft|remove", 4, _ADMIN, "7.0.0", "Take a node out of this cluster"),
    Command("raft|transfer", 4, _ADMIN, "7.0.0", "Let another node lead"),
    Command("raft|upgrade", 3, _ADMIN, "7.0.0", "Use all that is new in this release, for good"),
)

SERVER: Final = (
    Command("acl", -2, "", "6.0.0", "What concerns users", subcommands=_ACL),
    Command(
        "changes", -2, "noscript blocking", "7.0.0", "What has changed behind an entry of the log", categories="read"
    ),
    Command("config", -2, "", "2.0.0", "What concerns settings", subcommands=_CONFIG),
    Command("info", -1, "loading stale", "1.0.0", "What is known of this node", categories="dangerous"),
    Command("raft", -2, "", "7.0.0", "What concerns the members of this cluster", subcommands=_RAFT),
)

_AT_ONCE: Final = "noscript loading stale fast allow_busy"

TRANSACTIONS: Final = (
    Command("discard", 1, _AT_ONCE, "2.0.0", "Forget what was asked for since MULTI"),
    Command("exec", 1, "noscript loading stale skip_slowlog", "1.2.0", "Do all that was asked for since MULTI"),
    Command("multi", 1, _AT_ONCE, "1.2.0", "Ask for several commands that take effect together"),
    Command("unwatch", 1, _AT_ONCE, "2.2.0", "Forget which keys are watched"),
    Command("watch", -2, _AT_ONCE, "2.2.0", "Let EXEC do nothing if a key changes", transactions.watch, _LOOK_ALL),
)
