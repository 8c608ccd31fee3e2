"""Generates `docs/commands.md` from the command table, the limits in the code, and the differences listed here.

Usage: `python -m tools.command_reference > docs/commands.md`.
"""

from textwrap import TextWrapper
from typing import Final

from kvstore.commands.admin.acl_users import USERS_MAX
from kvstore.commands.admin.omitted import OMITTED
from kvstore.commands.bitmaps import BITOP_BYTES_MAX
from kvstore.commands.changes import (
    CHANGED_CHARACTERS_MAX,
    CHANGED_ENTRIES_MAX,
    CURSOR_BLOCK_MS_MAX,
    RENAMED_MEMBERS_MAX,
)
from kvstore.commands.keys import REWRITTEN_MAX
from kvstore.commands.scripting.libraries import FUNCTION_NAME_BYTES_MAX, FUNCTIONS_MAX, LIBRARIES_BYTES_MAX
from kvstore.commands.scripting.script_cache import SCRIPTS_BYTES_MAX, SCRIPTS_MAX
from kvstore.commands.sort import SORT_LOOKUPS_MAX
from kvstore.commands.table import GROUPS
from kvstore.execution.field_expiry import FIELDS_MAX
from kvstore.execution.subsequence import LCS_BYTES_MAX, LCS_CELLS_MAX
from kvstore.keyspace.records import DATABASES, KEY_BYTES_MAX, VALUE_BYTES_MAX
from kvstore.keyspace.stream_records import NAME_BYTES_MAX
from kvstore.lua.engine import MEMORY_BYTES_MAX, TEXT_BYTES_MAX
from kvstore.lua.runner import TIME_LIMIT_MS
from kvstore.resp.parser import Limits
from kvstore.session.diagnostics import monitor
from messages.attachments import LONG
from messages.sizes import PART_BYTES_MAX

DIFFERENCES: Final = {
    "Connections and server": (
        "`HELLO` and `INFO` report version 7.2.4 and mode standalone, since clients check. Followers report role "
        "master too, [while they reach a majority](sentinel.md#what-a-node-tells-its-clients).",
        "`SENTINEL`, `CLUSTER` and `ROLE` serve [failover](sentinel.md), and are in the ACL category `@connection`.",
        "`READONLY` enables [stale reads](clients.md#stale-reads) without cluster mode; writes still work.",
        "`CONFIG GET` knows only the few settings that clients ask for. A user that may run `CLUSTER NODES` may also "
        "run `CONFIG GET databases`.",
        "`CONFIG SET` changes `maxmemory` and `notify-keyspace-events`, durably and for all nodes. The two "
        "`slowlog-*` settings change on one node until it restarts; set them in a separate command.",
        "Above the memory limit, `LMOVE` and its variants work, and so does a `SET` that only changes a TTL. So "
        "workers can empty a queue that has filled the store.",
        "`SYNC` and `REPLCONF` serve only `redis-cli --rdb`, for a user with all permissions.",
        "`COMMAND` has no tips; `COMMAND DOCS` has no arguments or complexity.",
        "`TIME` returns [cluster time](guarantees.md), in whole milliseconds.",
        "`ACL SETUSER` has no selectors, and ignores `sanitize-payload`. Rules for unsupported Redis commands are "
        "stored without effect.",
        "`ACL LIST` omits the password from the password file. [Users](cluster.md#users) covers `resetpass`, login "
        "delays and closed connections.",
    ),
    "Diagnostics": (
        "`CLIENT`, `MONITOR`, `SLOWLOG`, `ACL LOG`, `MEMORY STATS`, `CONFIG RESETSTAT` and the counters of `INFO` "
        "cover one node and its clients, without the commands inside scripts. `MULTI` rejects those that affect other "
        "clients or return a log.",
        "Durations in `SLOWLOG` and `INFO commandstats` run from arrival to reply, including replication. Blocking "
        "commands are not timed. The slow log's default threshold is 100 ms, and a batched pipeline is one entry.",
        "`INFO` omits what is not measured, such as `keyspace_hits` and `expired_keys`.",
        f"`MONITOR` shows up to {monitor.ARGUMENTS_MAX} arguments of {monitor.ARGUMENT_BYTES_MAX:,} bytes. A monitor "
        "that reads too slowly is disconnected.",
        "`CLIENT UNBLOCK` may return 1 for a client that is just being served; that client keeps its result.",
        "`SAVE` and `BGSAVE` write no file and `LASTSAVE` returns the current time, since acknowledged writes are on "
        "disk.",
    ),
    "Keys and values": (
        "`SCAN` and its variants examine at most 1,000 names, whatever `COUNT` says. Cursors work on any node.",
        "`HGETALL`, `HKEYS` and `HVALS` have no reliable order, even for small hashes.",
        "`COPY` refuses a collection of over [48 MB](#limits), counting about 20 bytes more for each member.",
        f"`MOVE` and `SWAPDB` rewrite what they move, and refuse over {REWRITTEN_MAX:,} keys, members and field TTLs.",
        "Hash field TTLs follow Redis 7.4; `HGETEX`, `HSETEX` and `HGETDEL` follow Redis 8. `HLEN` never counts "
        f"expired fields; commands on a whole hash are briefly refused when over {FIELDS_MAX:,} have just expired. "
        "`CHANGES` reports a field's expiry, but not its TTL.",
        "`DUMP` does not compress; a hash with field TTLs needs Redis 7.4. `RESTORE` ignores `IDLETIME` and `FREQ`. "
        "Its payload counts as one value; [import](migrating.md) larger keys.",
        "A key set with a past `EXAT` or `PXAT` never exists, for `DBSIZE` or `WATCH`.",
        "`KEYS` and `RANDOMKEY` are briefly refused when over 10,000 keys have just expired.",
        "`KEYS **` also matches the empty key.",
        "`FLUSHALL` and `FLUSHDB` are equally fast with `SYNC` and `ASYNC`.",
        "`OBJECT ENCODING` reports the encoding of a freshly set value, even after `APPEND`.",
        "`INCRBYFLOAT` rejects hexadecimal numbers and numbers of 4,000 digits.",
        "`ZADD` and `ZINCRBY` treat a score of -0 as 0.",
        "Lexicographic ranges are exact even if scores differ (unspecified in Redis); they then scan the set.",
        "Scores always have their shortest form, which Redis sometimes misses. Those stored by release 0.1.0 keep "
        "17 digits.",
        "`PFCOUNT` does not cache its result in the value.",
        "`SORT` compares bytes, whatever the locale, and orders ties and unsorted sets alphabetically.",
        "Blocking commands skip clients whose node has disconnected or been silent for 3 seconds, until it returns.",
    ),
    "Streams": (
        "`~` trims in multiples of 100 entries, or of 4 kB, so the count can differ from Redis'.",
        "With `~`, one trim removes at most 10,000 entries unless `LIMIT` is given, as in Redis.",
        "`XINFO STREAM` derives `radix-tree-keys` and `radix-tree-nodes` from the length.",
        "`XGROUP SETID` wakes blocked consumers. It and `XGROUP DESTROY` count as changes for `WATCH`.",
    ),
    "Transactions and pub/sub": (
        "`EXEC` also replies nil if a watched key did not exist, and the leader has changed since, or 16 MB of "
        "other missing keys (about 75,000) have been watched.",
        "`EXEC` fails as a whole and changes nothing if a command has an internal error.",
        "`SUBSCRIBE` and its variants are not allowed in transactions.",
        "`PUBLISH` and `PUBSUB` count the subscribers of all nodes, and need a leader.",
        "Shard channels span the whole cluster.",
        "`WAIT` and `WAITAOF` count the nodes that have the writes on disk, less one. A majority always has them. In "
        "transactions and scripts, the count may be too low.",
        "There are no key-miss or new-key notifications.",
    ),
    "Scripts": (
        "A script that ends in an error changes nothing, even if it returns the error itself.",
        "A script that exceeds a limit is aborted; other clients wait instead of getting `BUSY`.",
        "`SCRIPT LOAD` is refused when the cache is full. Scripts cached by `EVAL` are evicted, oldest first.",
        "Errors name an unknown command, but give no line number for a tail call.",
        "`INFO`, `COMMAND`, `READONLY` and `READWRITE` are not allowed, because they concern one node.",
        "A vararg function with more than 3 named parameters is [rewritten](../SECURITY.md), which uses one of Lua's "
        "200 locals and one of its 60 upvalues.",
        "`redis.log` has no effect.",
        "Above the memory limit, scripts may add data as in Redis, but only up to a "
        "[hard limit](operations.md#how-much-memory-do-i-need). A function or `#!lua` script without `allow-oom` may "
        "still read and delete.",
        "The settings of `cjson` last for one script. `server` is an alias of `redis`, as in Valkey.",
        "Functions have the limits and rollback of scripts. `FUNCTION KILL` always replies `NOTBUSY`.",
        "Each `FCALL` runs the library's top-level code again, so its variables keep no state. Keep that code short.",
    ),
}
"""The differences from Redis 7.2, by heading."""

_PAGE: Final = """\
# Commands

<!-- Generated by `python -m tools.command_reference > docs/commands.md`. -->

These commands behave as in Redis 7.2, except as listed below. `COMMAND DOCS name` summarizes each, and `HELP` lists
subcommands. These are not from Redis: `CHANGES` ([change feed](clients.md#change-feed)), `RAFT`
([membership](cluster.md)), `SESSION` ([sessions](sessions.md)) and `OCALL` ([objects](objects.md#other-languages)).

## Supported commands

| Group | Commands |
|---|---|
{commands}

## Differences from Redis

{differences}

### Omitted commands

| Commands | Reason, as in the error reply |
|---|---|
{omitted}

## Limits

| Limit | Maximum |
|---|---|
{limits}

An oversized value or request is a protocol error and closes the connection, as in Redis. Exceeding the limit on
encoded bytes gives `ERR` and changes nothing; control characters in strings under {long:,} bytes count six times.
Before authentication, a request may have 10 arguments of 16 kB. Memory and connection limits are in
[operations.md](operations.md#how-much-memory-do-i-need).

Other clients [wait for a large command](performance.md#known-costs). Their writes also wait while its changes are saved
in the snapshot.
"""


def _commands() -> str:
    rows = []
    for group, commands in GROUPS.items():
        names = sorted(
            row.name.replace("|", " ").upper()
            for command in commands
            for row in (command, *command.subcommands)
            if (row.flags or not row.subcommands) and not row.name.endswith("|help")
        )
        rows.append(f"| {group.replace('-', ' ').capitalize()} | {', '.join(f'`{name}`' for name in names)} |")
    return "\n".join(rows)


def _differences() -> str:
    bullet = TextWrapper(120, initial_indent="- ", subsequent_indent="  ", break_on_hyphens=False)
    return "\n\n".join(
        f"### {heading}\n\n" + "\n".join(map(bullet.fill, items)) for heading, items in DIFFERENCES.items()
    )


def _omitted() -> str:
    return "\n".join(
        f"| {', '.join(f'`{name}`' for name in names.upper().split()).replace('|', ' ')} | {reason} |"
        for reason, names in OMITTED.items()
    )


def text() -> str:
    """Render the whole page as Markdown."""
    limits = {
        "Databases": DATABASES,
        "Users": USERS_MAX,
        "Bytes per key, field or member": KEY_BYTES_MAX,
        "Bytes per name of a stream's group or consumer": NAME_BYTES_MAX,
        "Bytes per value": VALUE_BYTES_MAX,
        "Arguments per request": Limits().arguments_max,
        "Bytes per request": Limits().request_bytes_max,
        "Encoded bytes of a request or transaction, its changes other than deletions, or its reply": PART_BYTES_MAX,
        "`BITOP`: sources times bytes of the longest": BITOP_BYTES_MAX,
        "`LCS`: bytes per string": LCS_BYTES_MAX,
        "`LCS`: product of both lengths": LCS_CELLS_MAX,
        "`SORT`: lookups for `BY` and `GET`": SORT_LOOKUPS_MAX,
        "Bytes per script": TEXT_BYTES_MAX,
        "CPU milliseconds for a request's scripts (`--script-time-limit`)": TIME_LIMIT_MS,
        "Bytes of memory per script": MEMORY_BYTES_MAX,
        "Cached scripts": SCRIPTS_MAX,
        "Bytes of cached scripts": SCRIPTS_BYTES_MAX,
        "Functions": FUNCTIONS_MAX,
        "Bytes of function libraries": LIBRARIES_BYTES_MAX,
        "Bytes per function name, or first line of a library": FUNCTION_NAME_BYTES_MAX,
        "`CHANGES`: log entries kept": CHANGED_ENTRIES_MAX,
        "`CHANGES`: bytes kept": CHANGED_CHARACTERS_MAX,
        "`CHANGES`: members of renamed collections per entry (or about 1 MB)": RENAMED_MEMBERS_MAX,
        "`CHANGES`: milliseconds of `BLOCK` with a cursor": CURSOR_BLOCK_MS_MAX,
    }
    return _PAGE.format(
        long=LONG,
        commands=_commands(),
        differences=_differences(),
        omitted=_omitted(),
        limits="\n".join(f"| {what} | {limit:,} |" for what, limit in limits.items()),
    )


if __name__ == "__main__":
    print(text(), end="")
