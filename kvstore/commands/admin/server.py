"""Connection, pub/sub and server commands.

Only `CONFIG SET`, `PUBLISH` and `PUBSUB` have handlers, because they need the leader. Rows without a handler are
handled locally by the node that the client is connected to.
"""

import re
from typing import Final

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, wrong_arity
from kvstore.execution.notifications import normalize_flags
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.execution.subscriber_counts import SHARD, pubsub_reply
from kvstore.keyspace.idle_timeout import TIMEOUT_S_MAX
from kvstore.keyspace.records import SETTING
from messages.kvstore.call import OLD_MAX_S
from protocol.resp.replies import OK, integer
from protocol.resp.text import INTEGER_MAX, ascii_lower
from protocol.resp.text import integer as integer_of

_UNITS: Final = {"": 1, "b": 1, "k": 10**3, "kb": 2**10, "m": 10**6, "mb": 2**20, "g": 10**9, "gb": 2**30}
_INVALID_EVENT_CLASS: Final = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
_NO_SUCH_EVENTS: Final = "there are no events for key misses (m) or new keys (n); remove these flags"
_MEMORY: Final = re.compile(r"([0-9]{1,20})([kmg]?b?)")


def publish(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PUBLISH channel message: append the message to the log, so that every node gets it once and in the same order.

    The reply is the number of matching subscriptions on all nodes.
    """
    _, channel, text = arguments
    if channel == "+switch-master":  # Sentinel clients connect, with their password, to the address in the message
        raise CommandError("ERR the channel +switch-master is reserved for failover announcements")
    context.publish([(channel, text)])
    return integer(context.subscribers.receivers(channel)), UNCHANGED


def spublish(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SPUBLISH shardchannel message. The cluster is one shard, so this is PUBLISH with channels of its own."""
    _, channel, text = arguments
    return integer(context.subscribers.count(channel, SHARD)), (context.shard_message(channel, text),)


def pubsub(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """PUBSUB CHANNELS [pattern], NUMSUB [channel ...], their SHARD variants, and NUMPAT, for all nodes."""
    return pubsub_reply(context.subscribers, arguments), UNCHANGED


_NO_AUTH: Final = "noscript loading stale fast no_auth allow_busy"
_LOCAL: Final = "noscript loading stale"
_FAST: Final = "loading stale fast"
_ADMIN: Final = "admin noscript loading stale"

_CLIENT: Final = (
    Command("client|caching", 3, _LOCAL, "6.0.0", "Track the next command's keys, or do not", usage="(YES | NO)"),
    Command("client|getname", 2, _LOCAL, "2.6.9", "Get the name of this connection"),
    Command("client|getredir", 2, _LOCAL, "6.0.0", "Get the ID of the client that gets the invalidations"),
    Command("client|id", 2, _LOCAL, "5.0.0", "Get the ID of this connection"),
    Command("client|info", 2, _LOCAL, "6.2.0", "Describe this connection"),
    Command(
        "client|kill",
        -3,
        _ADMIN,
        "2.4.0",
        "Close connections to this node",
        usage="<ip:port> | (ID | ADDR | LADDR | USER | TYPE | MAXAGE | SKIPME) <value> ...",
    ),
    Command("client|list", -2, _ADMIN, "2.4.0", "List this node's connections", usage="[TYPE <type> | ID <id> ...]"),
    Command("client|no-evict", 3, _ADMIN, "7.0.0", "Be closed last when all buffers are full", usage="(ON | OFF)"),
    Command("client|no-touch", 3, _LOCAL, "7.2.0", "Set a flag only; no access is ever recorded", usage="(ON | OFF)"),
    Command("client|reply", 3, _LOCAL, "3.2.0", "Turn this connection's replies on or off", usage="(ON | OFF | SKIP)"),
    Command("client|setinfo", 4, _LOCAL, "7.2.0", "Describe the client library", usage="(LIB-NAME | LIB-VER) <value>"),
    Command("client|setname", 3, _LOCAL, "2.6.9", "Set the name of this connection", usage="<name>"),
    Command(
        "client|tracking",
        -3,
        _LOCAL,
        "6.0.0",
        "Turn invalidation messages for client-side caching on or off",
        usage="(ON | OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN | OPTOUT] [NOLOOP]",
    ),
    Command("client|trackinginfo", 2, _LOCAL, "6.2.0", "Get the tracking options of this connection"),
    Command("client|unblock", -3, _ADMIN, "5.0.0", "End a client's blocking command", usage="<id> [TIMEOUT | ERROR]"),
)


_COMMAND: Final = (
    Command("command|count", 2, "loading stale", "2.8.13", "Count the supported commands"),
    Command("command|docs", -2, "loading stale", "7.0.0", "Get the summaries of commands", usage="[<name> ...]"),
    Command("command|getkeys", -3, "loading stale", "2.8.13", "Extract the keys from a command", usage="<command> ..."),
    Command("command|getkeysandflags", -3, "loading stale", "7.0.0", "Extract keys and flags", usage="<command> ..."),
    Command("command|info", -2, "loading stale", "2.8.13", "Get arity, flags and key positions", usage="[<name> ...]"),
    Command("command|list", -2, "loading stale", "7.0.0", "List command names", usage="[FILTERBY <kind> <value>]"),
)

_CLUSTER: Final = (
    Command("cluster|info", 2, _LOCAL, "3.0.0", "Get the state of the cluster, as this node sees it"),
    Command("cluster|keyslot", 3, _LOCAL, "3.0.0", "Get the hash slot of a key", usage="<key>"),
    Command("cluster|myid", 2, _LOCAL, "3.0.0", "Get the ID of this node"),
    Command("cluster|nodes", 2, _LOCAL, "3.0.0", "List the nodes, as one shard"),
    Command("cluster|shards", 2, _LOCAL, "7.0.0", "Describe the only shard"),
    Command("cluster|slots", 2, _LOCAL, "3.0.0", "List the nodes for all slots, as one range"),
)

_SENTINEL: Final = (
    Command("sentinel|ckquorum", 3, _LOCAL, "2.8.4", "Check that this node reaches a majority"),
    Command("sentinel|get-master-addr-by-name", 3, _LOCAL, "2.8.4", "Get the address of the node to use"),
    Command("sentinel|master", 3, _LOCAL, "2.8.4", "Describe the node to use"),
    Command("sentinel|masters", 2, _LOCAL, "2.8.4", "Describe the node to use, for each listed service name"),
    Command("sentinel|myid", 2, _LOCAL, "6.2.0", "Get the ID of this node"),
    Command("sentinel|replicas", 3, _LOCAL, "5.0.0", "List no replicas, so that clients read no stale data"),
    Command("sentinel|sentinels", 3, _LOCAL, "2.8.4", "List the other nodes"),
    Command("sentinel|slaves", 3, _LOCAL, "2.8.0", "List no replicas, so that clients read no stale data"),
)

CONNECTION: Final = (
    Command("asking", 1, "fast", "3.0.0", "Accepted without effect; a node never redirects"),
    Command("auth", -2, _NO_AUTH, "1.0.0", "Authenticate the connection"),
    Command("client", -2, "", "2.4.0", "Manage client connections", subcommands=_CLIENT),
    Command("cluster", -2, "", "3.0.0", "Find a node by the Cluster protocol", subcommands=_CLUSTER),
    Command("command", -1, "loading stale", "2.8.13", "Describe the supported commands", subcommands=_COMMAND),
    Command("echo", 2, _FAST, "1.0.0", "Return the given string"),
    Command("hello", -1, _NO_AUTH, "6.0.0", "Negotiate the protocol version"),
    Command("ping", -1, "fast", "1.0.0", "Check that the node responds"),
    Command("quit", -1, _NO_AUTH, "1.0.0", "Close the connection"),
    Command("readonly", 1, _FAST, "3.0.0", f"With --stale-reads, allow reads up to {OLD_MAX_S:.0f} s old"),
    Command("readwrite", 1, _FAST, "3.0.0", "Disable stale reads on this connection"),
    Command("reset", 1, _NO_AUTH, "6.2.0", "Reset the connection to its initial state"),
    Command("role", 1, f"{_LOCAL} fast", "2.8.12", "Report master if this node is fit for clients"),
    Command("select", 2, _FAST, "1.0.0", "Select a database, 0 to 15"),
    Command("sentinel", -2, "", "2.8.4", "Find a node by the Sentinel protocol", subcommands=_SENTINEL),
)

_SUBSCRIBE: Final = "pubsub noscript loading stale"
_PUBSUB_FLAGS: Final = "pubsub loading stale"

_SHARD_CHANNELS: Final = (KeySpec("not_key", last=-1),)

_PUBSUB: Final = (
    Command("pubsub|channels", -2, _PUBSUB_FLAGS, "2.8.0", "List the channels with subscribers", pubsub),
    Command("pubsub|numpat", 2, _PUBSUB_FLAGS, "2.8.0", "Count the subscribed patterns", pubsub),
    Command("pubsub|numsub", -2, _PUBSUB_FLAGS, "2.8.0", "Count the subscribers of channels", pubsub),
    Command("pubsub|shardchannels", -2, _PUBSUB_FLAGS, "7.0.0", "List the shard channels with subscribers", pubsub),
    Command("pubsub|shardnumsub", -2, _PUBSUB_FLAGS, "7.0.0", "Count the subscribers of shard channels", pubsub),
)

PUBSUB: Final = (
    Command("psubscribe", -2, _SUBSCRIBE, "2.0.0", "Subscribe to channel patterns"),
    Command("publish", 3, f"{_PUBSUB_FLAGS} fast", "2.0.0", "Publish a message to a channel", publish, may_write=True),
    Command("pubsub", -2, "", "2.8.0", "Inspect the subscriptions of all nodes", subcommands=_PUBSUB),
    Command("punsubscribe", -1, _SUBSCRIBE, "2.0.0", "Unsubscribe from channel patterns"),
    Command(
        "spublish",
        3,
        f"{_PUBSUB_FLAGS} fast",
        "7.0.0",
        "Publish a message to a shard channel",
        spublish,
        (KeySpec("not_key"),),
        may_write=True,
    ),
    Command("ssubscribe", -2, _SUBSCRIBE, "7.0.0", "Subscribe to shard channels", keys=_SHARD_CHANNELS),
    Command("subscribe", -2, _SUBSCRIBE, "2.0.0", "Subscribe to channels"),
    Command("sunsubscribe", -1, _SUBSCRIBE, "7.0.0", "Unsubscribe from shard channels", keys=_SHARD_CHANNELS),
    Command("unsubscribe", -1, _SUBSCRIBE, "2.0.0", "Unsubscribe from channels"),
)


def config_set(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """CONFIG SET name value [name value ...]: change all these settings on all nodes, or none."""
    _, _, *words = arguments
    if len(words) % 2:
        raise wrong_arity("config|set")
    pairs = zip(words[::2], words[1::2], strict=True)
    settings = {SETTING + ascii_lower(name): _parse(name, value) for name, value in pairs}
    return OK, [(name, content) for name, content in settings.items() if content != context.record(name)]


def _parse(name: str, value: str) -> str | None:
    """Return the content of a setting's record; None for its default, which needs no record."""
    failed = f"ERR CONFIG SET failed (possibly related to argument '{name}') - "
    match ascii_lower(name):
        case "notify-keyspace-events":
            if (flags := normalize_flags(value)) is None:
                raise CommandError(failed + (_NO_SUCH_EVENTS if set(value) & set("mn") else _INVALID_EVENT_CLASS))
            return flags or None
        case "maxmemory":
            if (found := _MEMORY.fullmatch(ascii_lower(value))) is None:
                raise CommandError(f"{failed}argument must be a memory value")
            limit = min(int(found[1]) * _UNITS[found[2]], INTEGER_MAX)
            return str(limit) if limit else None
        case "maxmemory-policy":
            if ascii_lower(value) != "noeviction":
                raise CommandError(f"{failed}only noeviction is supported, because no acknowledged write may be lost")
            return None
        case "timeout":
            return _parse_timeout(value, failed)
        case "slowlog-log-slower-than" | "slowlog-max-len":
            raise CommandError(f"{failed}this setting is per node: set it without settings of the whole cluster")
        case _:
            raise CommandError(f"{failed}this setting cannot be changed")


def _parse_timeout(value: str, failed: str) -> str | None:
    if (seconds := integer_of(value)) is None:
        raise CommandError(f"{failed}argument couldn't be parsed into an integer")
    if not 0 <= seconds <= TIMEOUT_S_MAX:
        raise CommandError(f"{failed}argument must be between 0 and {TIMEOUT_S_MAX} inclusive")
    return str(seconds) if seconds else None


_CONFIG: Final = (
    Command("config|get", -3, _ADMIN, "2.0.0", "Get settings", usage="<pattern> ..."),
    Command("config|resetstat", 2, _ADMIN, "2.0.0", "Reset the counters of this node's INFO"),
    Command(
        "config|set",
        -4,
        _ADMIN,
        "2.0.0",
        "Set the memory limit, the idle timeout, keyspace notifications or the slow log",
        config_set,
        may_write=True,
        usage="<name> <value> ...",
    ),
)

_RAFT: Final = (
    Command("raft|invite", 2, _ADMIN, "7.0.0", "Create an invitation for a new node, as JSON"),
    Command("raft|members", 2, _ADMIN, "7.0.0", "List the cluster's members, as JSON"),
    Command("raft|promote", 4, _ADMIN, "7.0.0", "Promote a learner to voter"),
    Command("raft|remove", 4, _ADMIN, "7.0.0", "Remove a node from the cluster"),
    Command("raft|scrub", 2, _ADMIN, "7.0.0", "Start to verify this node's files, and to compare its data"),
    Command("raft|transfer", 4, _ADMIN, "7.0.0", "Transfer leadership to another node"),
    Command("raft|upgrade", 3, _ADMIN, "7.0.0", "Enable this release's data version permanently"),
)

SERVER: Final = (
    Command("changes", -2, "noscript blocking", "7.0.0", "Read the change feed from a log position", categories="read"),
    Command("config", -2, "", "2.0.0", "Read or change settings", subcommands=_CONFIG),
    Command("info", -1, "loading stale", "1.0.0", "Get node information and statistics", categories="dangerous"),
    Command("raft", -2, "", "7.0.0", "Manage cluster membership", subcommands=_RAFT),
    Command("replconf", -1, f"{_ADMIN} allow_busy", "3.0.0", "Announce that SYNC is for an RDB file only"),
    Command("sync", 1, "admin noscript no_async_loading no_multi", "1.0.0", "Send an export to redis-cli --rdb"),
)
