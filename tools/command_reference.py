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
from kvstore.lua.instances import INSTANCES_BYTES_MAX, INTERPRETERS_MAX, OWN_BYTES
from kvstore.lua.runner import TIME_LIMIT_MS
from messages.attachments import LONG
from messages.kvstore.sizes import PART_BYTES_MAX
from protocol.feed_cursor import CURSOR_BLOCK_MS_MAX
from protocol.resp.constants import DATABASES
from protocol.resp.parser import Limits

DIFFERENCES: Final = {
    "Connections and server": (
        "`INFO` reports version 7.2.4 and the mode `standalone`, because clients check these values.",
        "`HELLO` reports version 7.4.0, because redis-py refuses client-side caching with an earlier version. The "
        "store has the commands that Redis 7.4 added, and also its `HSCAN NOVALUES`, `CLIENT KILL MAXAGE` and the ID "
        "`+` of `XREAD`.",
        "Followers report the role `master` too, [as long as they reach a "
        "majority](sentinel.md#what-a-node-tells-its-clients).",
        "`SENTINEL`, `CLUSTER` and `ROLE` exist so that clients can [find another node after a "
        "failure](sentinel.md). They are in the ACL category `@connection`.",
        "`READONLY` changes nothing, unless the node allows [stale reads](clients.md#stale-reads). Writes still work.",
        "`CONFIG GET` has only a few of Redis' settings, such as `maxmemory` and `databases`. `CONFIG GET *` lists "
        "them.",
        "A user that may run `CLUSTER NODES` may also run `CONFIG GET databases`. Otherwise StackExchange.Redis would "
        "take the store for a Redis Cluster.",
        "`CONFIG SET` changes `maxmemory`, `timeout` and `notify-keyspace-events` on all nodes, and the change "
        "survives a restart.",
        "`CONFIG SET` changes the two `slowlog-*` settings and `tracking-table-max-keys` on one node only, until that "
        "node restarts. Do not combine them with other settings in one command.",
        "The `EXPIRE` commands accept the option `EPHEMERAL`, with which the Python client marks its [ephemeral "
        "keys](python.md#ephemeral-keys). With `EPHEMERAL GRACE`, the leader also extends the TTL of a string once "
        "after an outage or a failover, so that its owner has at least 5 s to renew it.",
        "Above the memory limit, `LMOVE` and its variants still work, and so does a `SET` that only changes a TTL. "
        "This lets workers empty a queue that has filled the store.",
        "`SYNC` and `REPLCONF` work only as far as `redis-cli --rdb` needs them, and require a user with all "
        "permissions.",
        "`COMMAND` returns no command tips, and `COMMAND DOCS` describes neither arguments nor complexity.",
        "`TIME` returns [cluster time](guarantees.md). As in Redis, it stands still during a script or a transaction.",
        "`ACL SETUSER` does not support selectors, and ignores `sanitize-payload`. Rules for Redis commands that "
        "this store lacks are stored, but have no effect.",
        "`ACL LIST` does not show the password that comes from the nodes' password files. After `ACL SETUSER default "
        "resetpass`, that password applies again.",
        "The reply to a failed login is delayed by at least half a second.",
        "If you [revoke a permission](cluster-reference.md#permissions), the nodes close the blocked or subscribed "
        "connections that need it.",
    ),
    "Client-side caching": (
        "`CLIENT TRACKING` is rejected inside `MULTI`. `REDIRECT` must name a client of the same node or proxy, "
        "and `typed_raft.connect` does not support it.",
        "A client can get more invalidations than from Redis. For example, all its keys can be invalidated after a "
        "failover, or when one log entry changes more than 20,000 keys.",
        "If a client with `NOLOOP` writes a key that it has read, the key stays tracked. So that client gets an "
        "invalidation when another one changes the key.",
        "With `BCAST`, a client gets an invalidation if its own transaction reads a key and then changes it, even "
        "with `NOLOOP`. The reason is that the value in the reply is already outdated.",
        "Flushing an empty database sends no invalidation. `SWAPDB` invalidates all keys.",
        "An invalidation never names a key that the user may not read.",
        "With `BCAST`, a client can track at most 256 prefixes, of at most 1,024 bytes each.",
        "A node uses at most 64 MiB to track keys, which is enough for about 150,000 short ones. Beyond that, or "
        "beyond `tracking-table-max-keys`, it invalidates the keys that it has tracked the longest.",
    ),
    "Diagnostics": (
        "`CLIENT`, `MONITOR`, `SLOWLOG`, `ACL LOG`, `MEMORY STATS`, `CONFIG RESETSTAT` and the counters of `INFO` "
        "cover only the node that you are connected to, and its clients. They leave out the commands that scripts "
        "run.",
        "These commands are not allowed in a transaction: `MONITOR`, `SLOWLOG GET`, `SLOWLOG LEN`, `SLOWLOG RESET`, "
        "`CLIENT KILL`, `CLIENT REPLY`, `CLIENT UNBLOCK`, `ACL LOG`, `ACL GENPASS`, `MEMORY STATS`, `SAVE`, `CONFIG "
        "RESETSTAT`, and a `CONFIG SET` that changes only one node.",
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
        "`SET` and `DELEX` have the conditions `IFEQ` and `IFNE` of Redis 8.4. For example, `SET lock token IFEQ "
        "token PX 30000` renews a lock, and `DELEX lock IFEQ token` releases it. `IFDEQ` and `IFDNE` are not "
        "supported, and `SET` refuses two different conditions in one command.",
        "`SCAN` and its variants examine at most 1,000 names per call, whatever `COUNT` says. With `MATCH` or `TYPE`, "
        "a call tries to find `COUNT` matches within that limit, whereas Redis examines about `COUNT` names. A cursor "
        "works on any node.",
        "`HGETALL`, `HKEYS` and `HVALS` have no reliable order, even for small hashes.",
        "`COPY` refuses a collection of more than [48 MB](#limits). Each member counts as its own size plus about 20 "
        "bytes.",
        f"`MOVE` and `SWAPDB` rewrite all the data that they move. They refuse to move more than {REWRITTEN_MAX:,} "
        "keys, members and field TTLs in total.",
        "The TTLs of hash fields work as in Redis 7.4, and `HGETEX`, `HSETEX` and `HGETDEL` as in Redis 8. `HLEN` "
        "never counts expired fields. `CHANGES` reports that a field has expired, but does not report its TTL.",
        f"If more than {FIELDS_MAX:,} fields of a hash have just expired, commands on the whole hash, such as "
        "`HGETALL`, get `ERR` until the leader has deleted enough of those fields. Try again.",
        "`DUMP` does not compress its output. To load the dump of a hash with field TTLs, Redis must be 7.4 or newer.",
        "`RESTORE` ignores `IDLETIME` and `FREQ`. Its payload is subject to the size limit of one value; for larger "
        "keys, use [`typed-raft import`](migrating.md).",
        "A key that is set with an `EXAT` or `PXAT` in the past is never created, so `DBSIZE` and `WATCH` do not see "
        "it.",
        "If more than 10,000 keys have just expired, `KEYS` and `RANDOMKEY` can get `ERR` until the leader has "
        "deleted enough of those keys. Try again.",
        "`FLUSHALL` and `FLUSHDB` are equally fast with `SYNC` and `ASYNC`.",
        "`OBJECT ENCODING` reports the encoding that the value would have if it had just been set, even after "
        "`APPEND`.",
        "`INCRBYFLOAT` rejects hexadecimal numbers, and numbers of more than 4,000 digits.",
        "`ZADD` and `ZINCRBY` treat a score of -0 as 0.",
        "Lexicographic ranges of a sorted set are exact even if the scores differ, a case that Redis leaves "
        "unspecified. The command then scans the whole set.",
        "Scores are printed in their shortest exact form, where Redis sometimes prints more digits.",
        "`PFCOUNT` never modifies its key. (Redis stores the count in the key, to speed up the next call.)",
        "`SORT` compares bytes, whatever the locale is. It puts ties, and the members of a set that it is told not "
        "to sort, in alphabetical order.",
        "The leader gives no element to a blocked client, as in `BLPOP`, while that client's node is disconnected "
        "from the leader or has sent it nothing for 3 s. The client may be gone, and the element would then be lost.",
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
        "`WAIT` and `WAITAOF` return the number of nodes that have the client's writes on disk, minus one. A majority "
        "of the voters always has them, so with three voters the result is at least 1. In a transaction or a script, "
        "these commands do not wait, and may count only that majority.",
        "There are no keyspace notifications for key misses or new keys: `CONFIG SET` refuses the flags `m` and `n`.",
    ),
    "Scripts": (
        "A script that fails at a [limit](#limits) of time, memory or size is rolled back, and its error says so. "
        "After any other error, it keeps what it has written, as in Redis.",
        "While a script runs, other clients wait instead of getting `BUSY`.",
        "When the script cache is full, it evicts the least recently used script, even one from `SCRIPT LOAD`. "
        "Checking a script with `SCRIPT EXISTS` counts as using it.",
        "If a script calls an unknown command, the error names that command. An error in a tail call has no line "
        "number.",
        "An ACL denial inside a script begins with `NOPERM`, not with `ERR ACL failure in script:`.",
        "`INFO`, `COMMAND`, `READONLY` and `READWRITE` are not allowed in scripts, because they concern only one node.",
        "A Lua function with `...` and more than 3 named parameters is rewritten before it is compiled, to close a "
        "[vulnerability of Lua](../SECURITY.md). That uses up one of the 200 local variables and one of the 60 "
        "upvalues that Lua allows a function.",
        "In long texts, a pattern that can backtrack, such as `(%w+)=(%w+)`, is slow unless it begins with literal "
        "text.",
        "`redis.log` has no effect. `redis.acl_check_cmd` checks the number of arguments, as in Redis 8.",
        "Above the memory limit, a script may add data in the same cases as in Redis: if it has the flag `allow-oom`, "
        "or if it has no `#!lua` line and has already written something. Unlike in Redis, that ends at the [hard "
        "limit](cluster-reference.md#the-memory-limit), which is higher by 10% or by 16 MB, whichever is more.",
        "Above the memory limit, a function or a `#!lua` script without `allow-oom` still runs. It can read and "
        "delete, but cannot add data.",
        "`math.randomseed(n)` lasts only until the script or function ends, so call it in each one. In `EVAL`, that "
        "also applies to the settings of `cjson`.",
        "In scripts, `server` is an alias of `redis`, as in Valkey.",
        "Functions have the same limits as scripts. `FUNCTION KILL` always replies `NOTBUSY`.",
        "A function library keeps its Lua variables between calls, but only in the leader's memory, and [they can be "
        "reset at any time](#variables-of-function-libraries).",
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
([objects](objects-reference.md#other-languages)). `DELIFEQ` works as in Valkey 9.

## Supported commands

| Group | Commands |
|---|---|
{commands}

## Differences from Redis

{differences}

### Variables of function libraries

The leader resets a library's variables by running the library's code again, as Redis does when it restarts. So if an ID
or a counter must never repeat, keep it in a key, for example with `INCR`. The variables are reset:

- after a failover;
- for a call that is retried because its node was lost, and again after that call;
- after a call that is aborted or rolled back. The client may not notice a rollback, because the leader can undo a call
  and run it again. That can happen at a membership change, or if a slow call has delayed other clients' pops;
- if the libraries use too much memory. Each library runs in its own Lua interpreter, up to a [limit](#limits) on their
  number; further libraries share those interpreters. An interpreter may always use 1 MB. What it needs beyond that
  counts towards a limit for all of them together. When they exceed that limit by a quarter, the leader collects their
  garbage. If they then still exceed the limit, it resets the libraries in the largest interpreter, and logs
  `library.evicted`.

The settings of `cjson` that a function changes apply to all functions of its library, until the variables are reset.
They never affect other libraries or scripts. For settings that only one function uses, call `cjson.new()`.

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
control character counts as six bytes. Deletions do not count as written data. A command that exceeds the limit on
encoded bytes gets `ERR`, and changes nothing.

Before a client has logged in, its requests may have at most 10 arguments of 16 KiB each. For the limits on memory and
connections, see [the cluster reference](cluster-reference.md#client-limits).

While a large command runs, [other clients wait](performance.md#known-costs). If the command has changed much data,
their writes also wait afterwards, while the nodes save those changes in their snapshots on disk.

### When stored data exceeds a limit

A collection can grow beyond what one request may read or move. A request that exceeds a limit in this way changes
nothing, and fails again at each retry. One command can delete or trim any number of members, but a script that deletes
them singly can run out of time.

| Request | What to do |
|---|---|
| `HSCAN`, `SSCAN`, `ZSCAN`, `XAUTOCLAIM`, `XREADGROUP` with `>`, `XREAD` with `BLOCK` | These do not fail. The reply \
ends at {page_mb} MB, and the next call continues from there |
| Another read of over 48 MB, such as `HGETALL`, `LRANGE`, `ZRANGE` or `XRANGE` | Scan, or ask for a smaller range or \
`COUNT` |
| A job queue's script, with [a backlog](frameworks.md#backlogs) | See [the runbook](runbook.md#a-job-queue-is-stuck) |
| `XREADGROUP` without `COUNT`, after a backlog of over 100,000 entries | Give a `COUNT` |
| A queue's script that decodes and re-encodes a job, as Laravel's does, if the job then exceeds 8 MiB | Remove the \
job with `LPOP` |
| `RESTORE` of a `DUMP` of over 8 MiB, or `COPY` of over 48 MB | Copy the members in parts |

### Long scripts

While a script runs, all other clients wait, and their short locks can expire. So a script that takes too long is
aborted, and changes nothing.

By default, a script gets 5 s of CPU time, plus 100 ms for each command that it runs after its first ten. This extra
time ends 25 s after the request arrived. If the script changes much data, it ends up to 5 s earlier, to leave time for
the commit. With `--script-time-limit`, such as `--script-time-limit 5s`, the limit is fixed and there is no extra time.

If a script is aborted repeatedly, it is *throttled*: for a while, it gets so little time that only quick calls finish.
`status` and the leader's log name the script and the cause.

**[Set your clients' timeouts](connecting.md#resends-by-the-client) above the longest time that they may wait for a
reply.** If several long scripts queue up, their times add up. If a client times out first:

- If the client's pop or script has taken a job from a queue, that job can be lost.
- If the client resends a write, the write can execute twice.
- The client's script may never take effect. The leader can roll back a script that returns data to a client that has
  left, because the reply may be the only copy of a job. It can also skip the script if an identical call arrives, which
  it takes for the resend even if another client sent it.

## Complexity

Commands have the complexity that Redis documents ([benchmark](performance.md) `scaling`), except for these:

| Commands | The cost grows with | Reason |
|---|---|---|
| `APPEND`, `SETRANGE`, `SETBIT`, `BITFIELD`, `EXPIRE`, `PEXPIRE`, `EXPIREAT`, `PEXPIREAT`, `PERSIST` on a string | \
The string's length | Each node copies the string in memory, and writes all of it with the next snapshot. The log \
entry holds the whole string too, or only the changed bytes if the string has 32 KiB or more. |
| `RENAME`, `RENAMENX` of a string | The string's length | The log entry contains the whole string under its new name. |
| `MOVE`, `SWAPDB` | All the data that they move | The name of each stored record includes its database. |
| `ZLEXCOUNT` and the `BYLEX` commands, if the scores differ | The number of members | The members in the range are \
not adjacent. Redis leaves this case unspecified. |

These costs also grow with the data, but stay small:

- Lists and sorted sets are indexed in blocks of about 500 members. A write, or finding a member's rank, takes one step
  per block.
- The keys of a database are spread over 4,096 buckets. `SCAN` and `RANDOMKEY` sort the keys of each bucket that they
  read.
- A [small collection](operations.md#how-much-memory-do-i-need) is stored as one value, which each command on it decodes
  whole.

`PFCOUNT` caches its results for the last 128 HyperLogLog values that it has counted. For any other value, it reads all
16,384 registers, as `PFMERGE` always does.

If you repeat `LINSERT` at the same place in a list, the store sometimes renumbers the nearby elements to make room. The
change feed then reports those elements as changed.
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
        "Encoded bytes of each of these: a request or transaction, the data that it writes, its reply": PART_BYTES_MAX,
        "`BITOP`: number of source keys times the bytes of the longest": BITOP_BYTES_MAX,
        "`LCS`: bytes per string": LCS_BYTES_MAX,
        "`LCS`: product of the lengths of both strings": LCS_CELLS_MAX,
        "`SORT`: lookups for `BY` and `GET`": SORT_LOOKUPS_MAX,
        "Bytes per script": TEXT_BYTES_MAX,
        "CPU milliseconds for all scripts of a request; [more if they run many commands](#long-scripts)": TIME_LIMIT_MS,
        "Bytes of memory per script": MEMORY_BYTES_MAX,
        f"Extra bytes of memory for a script, which gets {MEMORY_PER_BYTE_READ} for each byte that it reads": (
            MEMORY_FOR_READS_MAX
        ),
        "Cached scripts": SCRIPTS_MAX,
        "Bytes of cached scripts": SCRIPTS_BYTES_MAX,
        "Functions": FUNCTIONS_MAX,
        "Bytes of function libraries": LIBRARIES_BYTES_MAX,
        "Lua interpreters for function libraries": INTERPRETERS_MAX,
        "Bytes of memory that each of those interpreters has for itself, between calls": OWN_BYTES,
        "Bytes of further memory that they all share, between calls": INSTANCES_BYTES_MAX,
        "Bytes per function name, or first line of a library": FUNCTION_NAME_BYTES_MAX,
        "`CHANGES`: log entries kept": CHANGED_ENTRIES_MAX,
        "`CHANGES`: bytes kept": CHANGED_CHARACTERS_MAX,
        "`CHANGES`: members (up to about 1 MB) that a `RENAME` lists; with a cursor, more follow in later pages": (
            RENAMED_MEMBERS_MAX
        ),
        "`CHANGES`: milliseconds that a call with a cursor blocks, even with a longer `BLOCK`": CURSOR_BLOCK_MS_MAX,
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
