"""Generates `docs/commands.md` from the command table, the limits in the code, and the differences listed here.

Usage: `python -m tools.command_reference > docs/commands.md`.
"""

from textwrap import TextWrapper
from typing import Final

from kvstore.commands.admin.acl_users import USERS_MAX
from kvstore.commands.bitmaps import BITOP_BYTES_MAX
from kvstore.commands.changes import CHANGED_CHARACTERS_MAX, CHANGED_ENTRIES_MAX, RENAMED_MEMBERS_MAX
from kvstore.commands.keys import REWRITTEN_MAX
from kvstore.commands.scripting.libraries import FUNCTION_NAME_BYTES_MAX, FUNCTIONS_MAX, LIBRARIES_BYTES_MAX
from kvstore.commands.scripting.script_cache import SCRIPTS_BYTES_MAX, SCRIPTS_MAX
from kvstore.commands.sort import SORT_LOOKUPS_MAX
from kvstore.commands.table import GROUPS, OMITTED
from kvstore.connections.diagnostics import monitor
from kvstore.execution.field_expiry import FIELDS_MAX
from kvstore.execution.paging import PAGE_BYTES_MAX
from kvstore.execution.subsequence import LCS_BYTES_MAX, LCS_CELLS_MAX
from kvstore.keyspace.records import KEY_BYTES_MAX, VALUE_BYTES_MAX
from kvstore.keyspace.stream_records import NAME_BYTES_MAX
from kvstore.lua.engine import MEMORY_BYTES_MAX, MEMORY_FOR_READS_MAX, MEMORY_PER_BYTE_READ, TEXT_BYTES_MAX
from kvstore.lua.instances import INSTANCES_BYTES_MAX, OWN_BYTES
from kvstore.lua.runner import TIME_LIMIT_MS
from messages.attachments import LONG
from messages.kvstore.sizes import PART_BYTES_MAX
from protocol.feed_cursor import CURSOR_BLOCK_MS_MAX
from protocol.resp.constants import DATABASES
from protocol.resp.parser import Limits

DIFFERENCES: Final = {
    "Connections and server": (
        "`INFO` reports version 7.2.4 and the mode `standalone`, because clients check these values.",
        "`HELLO` reports version 7.4.0, because redis-py refuses to use its cache with an earlier one. The commands "
        "of Redis 7.4 exist, as do `HSCAN NOVALUES`, `CLIENT KILL MAXAGE` and the ID `+` of `XREAD`.",
        "Followers report the role `master` too, [as long as they reach a "
        "majority](sentinel.md#what-a-node-tells-its-clients).",
        "`SENTINEL`, `CLUSTER` and `ROLE` exist so that clients can [find another node after a "
        "failure](sentinel.md). They are in the ACL category `@connection`.",
        "`READONLY` changes nothing, unless the node allows [stale reads](clients.md#stale-reads). Writes still work.",
        "`CONFIG GET` knows only the few settings that clients ask for. A user that may run `CLUSTER NODES` may also "
        "run `CONFIG GET databases`.",
        "`CONFIG SET` changes `maxmemory`, `timeout` and `notify-keyspace-events` on all nodes, and the change "
        "survives a restart.",
        "`CONFIG SET` changes the two `slowlog-*` settings and `tracking-table-max-keys` on one node only, until that "
        "node restarts. Do not combine them with other settings in one command.",
        "The `EXPIRE` commands accept the option `EPHEMERAL`, with which the Python client marks its "
        "[ephemeral keys](python.md#ephemeral-keys). With `EPHEMERAL GRACE`, a string also outlasts an outage.",
        "Above the memory limit, `LMOVE` and its variants still work, and so does a `SET` that only changes a TTL. "
        "This lets workers empty a queue that has filled the store.",
        "`SYNC` and `REPLCONF` work only as far as `redis-cli --rdb` needs them, and require a user with all "
        "permissions.",
        "`COMMAND` returns no command tips, and `COMMAND DOCS` describes neither arguments nor complexity.",
        "`TIME` returns [cluster time](guarantees.md). As in Redis, it stands still during a script or a transaction.",
        "`ACL SETUSER` does not support selectors, and ignores `sanitize-payload`. Rules for Redis commands that "
        "this store lacks are stored, but have no effect.",
        "`ACL LIST` does not show the password that comes from the password file. "
        "[Permissions](cluster-reference.md#permissions) describes the differences in `resetpass`, in the delay after "
        "a failed login, and in when connections are closed.",
    ),
    "Client-side caching": (
        "`CLIENT TRACKING` is rejected inside `MULTI`. `REDIRECT` must name a client of the same node or proxy, "
        "and `typed_raft.connect` does not support it.",
        "A client can get more invalidations than from Redis, for example one for all keys after a failover, or "
        "when one log entry changes more than 20,000 keys. With `NOLOOP`, a key stays tracked after the "
        "client's own write.",
        "With `BCAST`, a transaction that reads a key and then changes it gets an invalidation for that read, even "
        "with `NOLOOP`.",
        "Flushing an empty database sends no invalidation. `SWAPDB` invalidates all keys.",
        "An invalidation never names a key that the user may not read.",
        "A client can have at most 256 prefixes, of at most 1,024 bytes each.",
        "A node uses at most 64 MiB to track keys, which is enough for about 150,000 short ones. Beyond that, or "
        "beyond `tracking-table-max-keys`, it invalidates the keys that it has tracked the longest.",
    ),
    "Diagnostics": (
        "`CLIENT`, `MONITOR`, `SLOWLOG`, `ACL LOG`, `MEMORY STATS`, `CONFIG RESETSTAT` and the counters of `INFO` "
        "cover only the node that you are connected to, and its clients. They leave out the commands that scripts "
        "run.",
        "Commands in this section that affect other clients or return a log are not allowed in a transaction.",
        "`SLOWLOG` and `INFO commandstats` measure a command from its arrival to its reply, so the time includes "
        "replication. Blocking commands are not timed.",
        "The slow log's default threshold is 100 ms. A pipeline that the node executes as one batch appears as one "
        "entry.",
        "`INFO` omits what is not measured, such as `keyspace_hits` and `expired_keys`. Replication offsets are 0.",
        f"`MONITOR` shows up to {monitor.ARGUMENTS_MAX} arguments of {monitor.ARGUMENT_BYTES_MAX:,} bytes. A monitor "
        "that reads too slowly is disconnected.",
        "`CLIENT UNBLOCK` may return 1 for a client that is being served at that very moment. That client still gets "
        "its result.",
        "`SAVE` and `BGSAVE` write no file, and `LASTSAVE` returns the current time, because every acknowledged "
        "write is already on disk.",
    ),
    "Keys and values": (
        "`SET` and `DELEX` have the conditions `IFEQ` and `IFNE` of Redis 8.4, but not `IFDEQ` and `IFDNE`. `SET` "
        "refuses two different conditions in any order. So `SET lock token IFEQ token PX 30000` renews a lock, and "
        "`DELEX lock IFEQ token` releases it.",
        "`SCAN` and its variants examine at most 1,000 names per call, whatever `COUNT` says. A cursor works on any "
        "node. With a filter, `COUNT` is the number of matches to look for.",
        "`HGETALL`, `HKEYS` and `HVALS` have no reliable order, even for small hashes.",
        "`COPY` refuses a collection of more than [48 MB](#limits). Each member counts as its own size plus about 20 "
        "bytes.",
        f"`MOVE` and `SWAPDB` rewrite all the data that they move. They refuse to move more than {REWRITTEN_MAX:,} "
        "keys, members and field TTLs in total.",
        "The TTLs of hash fields work as in Redis 7.4, and `HGETEX`, `HSETEX` and `HGETDEL` as in Redis 8. `HLEN` "
        "never counts expired fields. `CHANGES` reports that a field has expired, but does not report its TTL.",
        f"If more than {FIELDS_MAX:,} fields of a hash have just expired, commands on the whole hash are briefly "
        "refused.",
        "`DUMP` does not compress its output. To load the dump of a hash with field TTLs, Redis must be 7.4 or newer.",
        "`RESTORE` ignores `IDLETIME` and `FREQ`. Its payload is subject to the size limit of one value; for larger "
        "keys, use [`typed-raft import`](migrating.md).",
        "A key that is set with an `EXAT` or `PXAT` in the past is never created, so `DBSIZE` and `WATCH` do not see "
        "it.",
        "`KEYS` and `RANDOMKEY` are briefly refused when over 10,000 keys have just expired.",
        "`FLUSHALL` and `FLUSHDB` are equally fast with `SYNC` and `ASYNC`.",
        "`OBJECT ENCODING` reports the encoding that the value would have if it had just been set, even after "
        "`APPEND`.",
        "`INCRBYFLOAT` rejects hexadecimal numbers and numbers of 4,000 digits.",
        "`ZADD` and `ZINCRBY` treat a score of -0 as 0.",
        "Lexicographic ranges of a sorted set are exact even if the scores differ, a case that Redis leaves "
        "unspecified. The command then scans the whole set.",
        "Scores are printed in their shortest exact form, where Redis sometimes prints more digits.",
        "`PFCOUNT` never modifies its key. (Redis stores the count in the key, to speed up the next call.)",
        "`SORT` compares bytes, whatever the locale is. It puts ties, and the members of a set that it is told not "
        "to sort, in alphabetical order.",
        "A blocked client is not served while its node is disconnected from the leader or has been silent for 3 "
        "seconds.",
    ),
    "Streams": (
        "Approximate trimming (`~`) removes entries in multiples of 100 entries or of 4 kB, so it may remove a "
        "different number than Redis would.",
        "With `~`, one trim removes at most 10,000 entries unless `LIMIT` is given, as in Redis.",
        "`XINFO STREAM` computes `radix-tree-keys` and `radix-tree-nodes` from the stream's length.",
        "`XGROUP SETID` wakes blocked consumers. For `WATCH`, both `XGROUP SETID` and `XGROUP DESTROY` count as "
        "changes.",
    ),
    "Transactions and pub/sub": (
        "If a watched key did not exist, `EXEC` can reply nil although the key has not changed. That happens if the "
        "leader has changed since the `WATCH`, or if clients have since watched 16 MB of other missing keys (about "
        "75,000).",
        "An `LTRIM` that removes nothing is no change for `WATCH`.",
        "`EXEC` fails as a whole and changes nothing if a command has an internal error.",
        "`SUBSCRIBE` and its variants are not allowed in transactions.",
        "`PUBLISH` and `PUBSUB` count the subscribers of all nodes, and need a leader.",
        "A `PSUBSCRIBE` pattern is cheap if it begins or ends with literal text. One such as `*news*` is compared with "
        "the channel of every message.",
        "Shard channels span the whole cluster.",
        "`WAIT` and `WAITAOF` return the number of nodes that have the writes on disk, minus one. A majority of the "
        "nodes always has them. In transactions and scripts, the number may be too low.",
        "There are no keyspace notifications for key misses or new keys: `CONFIG SET` refuses the flags `m` and `n`.",
    ),
    "Scripts": (
        "A script that fails at a [limit](#limits) of time, memory or size is rolled back, and its error says so. "
        "After any other error, it keeps what it has written, as in Redis.",
        "While a script runs, other clients wait instead of getting `BUSY`.",
        "A full script cache evicts the least recently used script, even one from `SCRIPT LOAD`. `SCRIPT EXISTS` "
        "counts as a use.",
        "If a script calls an unknown command, the error names that command. An error in a tail call has no line "
        "number.",
        "An ACL denial inside a script begins with `NOPERM`, not with `ERR ACL failure in script:`.",
        "`INFO`, `COMMAND`, `READONLY` and `READWRITE` are not allowed in scripts, because they concern only one node.",
        "A function with `...` and more than 3 named parameters is [rewritten](../SECURITY.md), which takes one of "
        "Lua's 200 local variables and 60 upvalues.",
        "In long texts, a pattern that can backtrack, such as `(%w+)=(%w+)`, is slow unless it begins with literal "
        "text.",
        "`redis.log` has no effect. `redis.acl_check_cmd` checks the number of arguments, as in Redis 8.",
        "Above the memory limit, scripts may add data as in Redis, but only up to a "
        "[hard limit](cluster-reference.md#the-memory-limit). A function or `#!lua` script without `allow-oom` may "
        "still read and delete.",
        "`math.randomseed(n)` and the settings of `cjson` last only until the script ends, so set them in each script.",
        "In scripts, `server` is an alias of `redis`, as in Valkey.",
        "Functions have the same limits as scripts. `FUNCTION KILL` always replies `NOTBUSY`.",
        "A function library keeps its variables between calls, but only in the leader's memory. So keep IDs and "
        "counters that must not repeat in keys, as with `INCR`. The variables begin anew, as when Redis restarts, "
        "after a failover, in and after a call that is retried because its node was lost, and after a call that is "
        "aborted or rolled back. A rollback can be invisible: a membership change, or a slow call that delays other "
        "clients' pops, can make the leader undo a call and run it again.",
        "Each library that has been called takes at least 350 kB, and has 1 MB for itself. Libraries that need more "
        "share a [memory limit](#limits). If they exceed it, the largest one loses its variables, and the leader logs "
        "`library.evicted`.",
    ),
}
"""The differences from Redis 7.2, by heading."""

_PAGE: Final = """\
# Commands

<!-- Generated by `python -m tools.command_reference > docs/commands.md`. -->

These commands behave as in Redis 7.2, except as listed below; [a short page](differences.md) has the main differences.
`COMMAND DOCS name` summarizes a command, and the subcommand `HELP`, as in `ACL HELP`, lists a command's subcommands.

These commands do not exist in Redis: `CHANGES` ([change feed](change-feed.md)), `RAFT`
([membership](cluster.md)), `SESSION` ([sessions](../client_failover/README.md)) and `OCALL`
([objects](objects-reference.md#other-languages)). `DELIFEQ` is that of Valkey 9.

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

As in Redis, a value or request that is too large is a protocol error, and closes the connection.

*Encoded bytes* are the size of the data in the messages between nodes. In a string of less than {long:,} bytes, each
control character counts as six bytes. A command that exceeds this limit gets `ERR`, and changes nothing.

Before a client has logged in, its requests may have at most 10 arguments of 16 KiB each. For the limits on memory and
connections, see [the cluster reference](cluster-reference.md#client-limits).

While a large command runs, [other clients wait](performance.md#known-costs). Their writes also wait while the command's
changes are saved in the snapshot.

### When stored data exceeds a limit

A collection can grow beyond what one request may read or move. Such a request changes nothing, and fails again at each
retry. One command can delete or trim any number of members, but a script that deletes them singly can run out of time.

| Request | What to do |
|---|---|
| `HSCAN`, `SSCAN`, `ZSCAN`, `XAUTOCLAIM`, `XREADGROUP` with `>`, `XREAD` with `BLOCK` | Nothing. The reply ends at \
{page_mb} MB, and the next call continues |
| Another read of over 48 MB, such as `HGETALL`, `LRANGE`, `ZRANGE` or `XRANGE` | Scan, or ask for a smaller range or \
`COUNT` |
| A job queue's script, with [a backlog](frameworks.md#backlogs) | See [the runbook](runbook.md#a-job-queue-is-stuck) |
| `XREADGROUP` without `COUNT`, after a backlog of over 100,000 entries | Give a `COUNT` |
| A script that encodes a job anew, as Laravel's does, so that it grows beyond 8 MiB | Remove the job with `LPOP` |
| `RESTORE` of a `DUMP` of over 8 MiB, or `COPY` of over 48 MB | Copy the members in parts |

A member of a sorted set takes twice its size in memory.

### Long scripts

While a script runs, all other clients wait, and their short locks can expire. So a script that takes too long is
aborted, and changes nothing. By default, it gets 5 s of CPU time. A script that runs many commands may continue until
25 s after its request arrived, or 20 s if it changes much data. `--script-time-limit 5s` sets a fixed limit instead.

If a script is aborted repeatedly, it is *throttled*: for a while, it gets so little time that only quick calls finish.
`status` and the leader's log name the script and the cause.

**[Set your clients' timeouts](connecting.md#resends-by-the-client) above the longest wait,** which grows if long
scripts queue up. If a client times out first:

- A job that its pop or script has taken can be lost.
- A write that it resends can execute twice.
- Its script may never take effect. That can happen if the script returns data, or if another client sends the identical
  call.

## Complexity

Commands have the complexity that Redis documents ([benchmark](performance.md) `scaling`), except for these:

| Commands | The cost grows with | Reason |
|---|---|---|
| `APPEND`, `SETRANGE`, `SETBIT`, `BITFIELD`, `EXPIRE`, `PEXPIRE`, `EXPIREAT`, `PEXPIREAT`, `PERSIST` on a string | \
The string's length | Each node copies the string in memory, and writes all of it with the next snapshot. From 32 \
KiB on, the log holds only the edit. |
| `RENAME`, `RENAMENX` of a string | The string's length | The log entry contains the whole string under its new name. |
| `MOVE`, `SWAPDB` | All the data that they move | The name of each stored record includes its database. |
| `ZLEXCOUNT` and the `BYLEX` commands, if the scores differ | The number of members | The members in the range are \
not adjacent. Redis leaves this case unspecified. |

Two other costs grow linearly, but stay small. Finding a member's rank, or writing to a list or a sorted set, takes one
step for every 500 members. `SCAN` and `RANDOMKEY` sort one 4,096th of the keys. A small collection is decoded whole.

`PFCOUNT` remembers the counts of the last 128 values. Any other count, and `PFMERGE`, reads all 16,384 registers.

Repeating `LINSERT` at the same place sometimes rewrites the nearby elements, which the change feed reports as changed.
"""


def _commands() -> str:
    rows = []
    for group, commands in GROUPS.items():
        names = sorted(command.name.upper() for command in commands)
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
        "Bytes per key": KEY_BYTES_MAX,
        "Bytes per name of a stream's group or consumer": NAME_BYTES_MAX,
        "Bytes per string, field name, member of a set or sorted set, or argument of a request": VALUE_BYTES_MAX,
        "Arguments per request": Limits().arguments_max,
        "Bytes per request": Limits().request_bytes_max,
        "Encoded bytes of a request or transaction, of its changes except deletions, or of its reply": PART_BYTES_MAX,
        "`BITOP`: number of source keys times the bytes of the longest": BITOP_BYTES_MAX,
        "`LCS`: bytes per string": LCS_BYTES_MAX,
        "`LCS`: product of the lengths of both strings": LCS_CELLS_MAX,
        "`SORT`: lookups for `BY` and `GET`": SORT_LOOKUPS_MAX,
        "Bytes per script": TEXT_BYTES_MAX,
        "CPU milliseconds for a request's scripts, [plus time for commands](#long-scripts)": TIME_LIMIT_MS,
        "Bytes of memory per script": MEMORY_BYTES_MAX,
        f"Further bytes of memory per script: {MEMORY_PER_BYTE_READ} for each byte that it reads": MEMORY_FOR_READS_MAX,
        "Cached scripts": SCRIPTS_MAX,
        "Bytes of cached scripts": SCRIPTS_BYTES_MAX,
        "Functions": FUNCTIONS_MAX,
        "Bytes of function libraries": LIBRARIES_BYTES_MAX,
        "Bytes of memory that each library has for itself, between calls": OWN_BYTES,
        "Bytes of further memory that all libraries share, between calls": INSTANCES_BYTES_MAX,
        "Bytes per function name, or first line of a library": FUNCTION_NAME_BYTES_MAX,
        "`CHANGES`: log entries kept": CHANGED_ENTRIES_MAX,
        "`CHANGES`: bytes kept": CHANGED_CHARACTERS_MAX,
        "`CHANGES`: members of renamed collections in one log entry (at most about 1 MB)": RENAMED_MEMBERS_MAX,
        "`CHANGES`: milliseconds of `BLOCK` with a cursor": CURSOR_BLOCK_MS_MAX,
    }
    return _PAGE.format(
        long=LONG,
        page_mb=PAGE_BYTES_MAX // 10**6,
        commands=_commands(),
        differences=_differences(),
        omitted=_omitted(),
        limits="\n".join(f"| {what} | {limit:,} |" for what, limit in limits.items()),
    )


if __name__ == "__main__":
    print(text(), end="")
