"""Writes docs/clients.md: `python -m tools.command_reference > docs/clients.md`.

Where clients are answered otherwise than by Redis 7.0, and why; `docs/clients.md` is made of it.
"""

from typing import Final

from kvstore.commands.changes import (
    CHANGED_CHARACTERS_MAX,
    CHANGED_ENTRIES_MAX,
    CURSOR_BLOCK_MS_MAX,
    RENAMED_MEMBERS_MAX,
)
from kvstore.commands.script_cache import SCRIPTS_BYTES_MAX, SCRIPTS_MAX
from kvstore.commands.table import GROUPS
from kvstore.keyspace.records import DATABASES, KEY_BYTES_MAX, VALUE_BYTES_MAX
from kvstore.lua.engine import MEMORY_BYTES_MAX, SECONDS_MAX, STEPS_MAX, TEXT_BYTES_MAX
from kvstore.resp.parser import Limits
from messages.attachments import LONG
from messages.call import OLD_MAX_S
from messages.sizes import PART_BYTES_MAX

DIFFERENCES: Final = (
    ("`HELLO`, `INFO`", "say version 7.2.4, role master and mode standalone on every node, for clients choose by it"),
    ("`CLIENT SETINFO`", "is there, as in Redis 7.2; `CLIENT NO-TOUCH` is refused as unknown"),
    ("`READONLY`, `READWRITE`", "are for this node, and need no cluster mode; writes still work after `READONLY`"),
    (
        "`CLIENT LIST`, `CLIENT INFO`",
        "have the fields of Redis 7.2, but `laddr`, `fd` and `events` are fixed, and all sizes except `multi-mem` are "
        "0; the list covers one node",
    ),
    ("`CONFIG GET`", "knows the few settings that clients ask for"),
    ("`CONFIG SET`", "changes `notify-keyspace-events`, for all nodes and for good, and nothing else"),
    ("`ACL LIST`", "says nothing of the password that the nodes were given: `default` needs it until it has another"),
    ("`ACL SETUSER`", "knows no selectors; rules for commands that only Redis has are stored, and have no effect"),
    ("`ACL DELUSER`", "closes the connections of that user at every node"),
    ("`ACL SETUSER`", "closes connections that are blocked in a command that their user may no longer call"),
    ("`ACL SETUSER default resetpass`", "makes the password that the nodes were given valid again"),
    ("`AUTH`", "with a wrong password is answered half a second later, or more when many guess"),
    ("`COMMAND`", "has no tips for proxies, `COMMAND DOCS` no arguments and no complexity"),
    ("`TIME`", "is the leader's, in whole milliseconds"),
    ("`WATCH`", "compares a key with what it was: one that was not there may come and go until `EXEC`"),
    (
        "`SCAN`, `HSCAN`, ...",
        "look at 1,000 names at most, whatever `COUNT` says; any node goes on with a cursor",
    ),
    (
        "`HGETALL`, `HKEYS`, `HVALS`",
        "have no order to rely on, also of few fields; `HGETALL` says what goes together",
    ),
    ("`COPY`", "of anything but a string is refused when that has more than one request may change"),
    ("`ZADD`, `ZINCRBY`", "take a score of -0 for 0"),
    ("`ZRANK`, `ZREVRANK`", "take `WITHSCORE`, as in Redis 7.2"),
    (
        "`ZRANGEBYLEX`, `ZLEXCOUNT`, ...",
        "select exactly the names in the range also if scores differ (unspecified in Redis); they scan the set then",
    ),
    ("`ZSCAN`", "writes scores as `ZSCORE` does, `1e+17`; of small sets, Redis writes such whole numbers out"),
    ("`BLPOP`, ...", "pass clients over whose node was not heard for 3 seconds, until it is"),
    ("`PUBLISH`", "answers how many clients of the node that is asked listen, and 0 in transactions and scripts"),
    ("keyspace events", "tell of no keys that are missed, and of none that are new"),
    ("pub/sub in RESP3", "a message follows the reply to the command that published it, as in Redis 7.2"),
    ("`PUBSUB`", "is about the node that is asked"),
    ("`SUBSCRIBE`, ...", "are not allowed in transactions"),
    ("`DBSIZE`", "does not count a key that was set with an `EXAT` or a `PXAT` that is over already"),
    ("`KEYS`, `RANDOMKEY`", "are refused for a moment when more than 10,000 keys have just expired"),
    ("`KEYS **`", "finds the empty key, too"),
    ("`FLUSHALL`, `FLUSHDB`", "take the same short time with `ASYNC`, with `SYNC` and without"),
    ("`OBJECT ENCODING`", "says what Redis would say of a value that was just set, also after `APPEND`"),
    ("`INCRBYFLOAT`", "takes no hexadecimal numbers, and none of 4,000 digits"),
    (
        "`EVAL`, `EVALSHA`",
        "change nothing when they are answered an error, also when the script has returned it itself",
    ),
    ("`EVAL`, `EVALSHA`", "do not say in which line an error is where a script returns what it calls"),
    ("`EVAL`, `EVALSHA`", "end a script that takes too long or too much memory; there is no `SCRIPT KILL`, or `DEBUG`"),
    ("`SCRIPT LOAD`", "is refused beyond a limit; scripts that came with `EVAL` make room, the oldest first"),
    ("in scripts", "the refusal of a command that there is not names it"),
    ("in scripts", "`BLPOP` and the other blocking commands are allowed and never block, as in Redis 7.2"),
    (
        "in scripts",
        "a function that uses `...` after more than 3 named parameters is rewritten (`SECURITY.md`), which takes one "
        "of Lua's 200 local variables and one of its 60 upvalues",
    ),
    ("in scripts", "`redis.log` writes nothing, and the flag `allow-oom` has no effect"),
    (
        "in scripts",
        "`INFO`, `COMMAND`, `READONLY` and `READWRITE` are not allowed: they concern the node that is asked",
    ),
    ("in scripts", "`cmsgpack`, `struct`, `redis.acl_check_cmd` and settings of `cjson` are not there"),
    ("`EXEC`", "answers an error for all, and changes nothing, when one of its commands has a bug"),
)
"""What it is about, and what is different."""


_TEXT = """\
# Clients

Any Redis client can connect, in RESP2 or RESP3. This page says what it can ask for, and what differs from Redis. It is
made by `python -m tools.command_reference > docs/clients.md`.

```sh
redis-cli -p 7001 set greeting hello
```

```python
import redis

store = redis.Redis(port=7001, decode_responses=True, retry=None, socket_timeout=6)
store.incr("visits")
```

What one connection asks for takes effect in that order, pipelined or not. By default, redis-py sends what got no answer
up to ten times more, so one `incr` may count twice; `retry=None` forbids that. A node answers within 4 seconds,
whatever has happened: a client that waits for less does not hear what the error is.

## Waiting for something to take

`BLPOP` and its kind wait for as long as they are told to, and at most 4 seconds more. While one node leads, clients of
all nodes are served in the order of asking; the next leader asks their nodes who waits. Each element is given once:
whoever has left, or has waited for long enough, takes none. Where it cannot be known whether something was taken, the
answer is `UNKNOWN`, as everywhere. A client's own timeout, such as redis-py's `socket_timeout`, has to be longer than
all that: otherwise it hangs up first.

An element is in no list any more when it is on its way to a client, and lost if that dies. `BLMOVE` keeps it in another
list until the work is done.

## A lock, and what it guards

The locks of redis-py, and of other libraries, work as they are. But a lock alone does not protect what it guards: its
holder may be paused for longer than the lock lasts, and then writes while another one holds it. So give each holder a
number that only grows, and have what is guarded refuse all numbers below the greatest that it has seen:

```python
import fcntl

number_of = store.register_script(
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('incr', KEYS[2]) end "
    "return redis.error_reply('ENDED the lock has run out')"
)


def holder(lock):  # the number of who holds it
    return number_of(keys=[lock.name, f"{{lock.name}}:holder"], args=[lock.local.token])


def guarded(path, number, text=None):  # what the file says; or write it
    with open(path, "a+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        *_, last = "0 \\n", *file
        greatest, said = last[:-1].split(" ", 1)
        if number < int(greatest):
            raise TimeoutError(f"holder {{number}} was followed by {{greatest}}")
        file.write(f"{{number}} {{said if text is None else text}}\\n")
        return said


with store.lock("report", timeout=10) as lock:
    number = holder(lock)
    before = guarded("report.txt", number)  # from now on, whoever held the lock before can write no more
    ...  # however long this takes
    guarded("report.txt", number, f"{{before}}one more,")
```

- Get the number from the script, which looks whether the lock is still held. A plain `INCR` behind `acquire` could give
  one who has slept a greater number than his successor's.
- Show the number to what is guarded before anything is read from there.
- The key with the number must have no end, and never be removed.
- A table of a database takes the place of the file with a column for the number:
  `UPDATE report SET text = :text, holder = :number WHERE holder <= :number`, and no changed row means that the lock is
  lost.

## Reads that may be old

Every answer is the latest, so each read needs a leader. A connection that has sent `READONLY` is answered by its own
node; where somebody has read so lately, also for some seconds after the leader was lost. Such an answer has at least
what was acknowledged {old:.0f} seconds before the question, and never less than this connection has seen or written. A
node that cannot be sure of that asks the leader, and refuses with `UNAVAILABLE` when there is none. Writes,
transactions and `WATCH` are done as ever; `READWRITE` ends it. A new connection needs a leader once, to
[confirm its login](operations.md#logins-and-the-leader).

The 5 seconds are measured by the node's monotonic clock. If that clock stops while a VM is paused, replies in the first
5 seconds after the pause can be older by the length of the pause. Reads without `READONLY` are not affected, unless the
leader runs with [`--reads lease`](settings.md#read-modes).

## Following the changes

`CHANGES` is a change feed: it reports the changes of the selected database in log order, none missing and none twice.
`typed-raft watch` prints it.

```
CHANGES <INITIAL | cursor | $ | index> [PREFIX prefix] [BLOCK milliseconds] [WITHCURSOR]
```

| Position | Starts | Reply |
|---|---|---|
| `INITIAL` | with the current state, in pages | `[cursor, changes, complete]` |
| a cursor | after the reply that returned it, at any node | `[cursor, changes, complete]` |
| `$` or an index, and `WITHCURSOR` | now, or after that log entry | `[cursor, changes, complete]` |
| `$` or an index | the same | `[index, changes]` |

This keeps a copy of all keys under a prefix, of every type, with their expiry times:

```python
def mirror(store, prefix):
    cursor, keys = "INITIAL", {{}}
    while True:
        try:
            cursor, changes, complete = store.execute_command("CHANGES", cursor, "PREFIX", prefix, "BLOCK", 2000)
        except redis.ResponseError as error:
            if not str(error).startswith("RESYNC"):
                raise  # after UNAVAILABLE or a lost connection, the same cursor works at any node
            cursor, keys = "INITIAL", {{}}
            continue
        for index, key, type, expires, what in changes:
            if key is None:
                keys.clear()
            elif type == "none":
                keys.pop(key, None)
            elif type == "string":
                keys[key] = type, expires, what
            else:
                members = keys[key][2] if key in keys and keys[key][0] == type else {{}}
                for name, value in zip(what[::2], what[1::2]):
                    if value is None:
                        members.pop(name, None)
                    else:
                        members[name] = value
                keys[key] = type, expires, members
        if complete:
            yield keys  # exactly the state at the index with which the cursor begins


store.set("user:1", "Ann")
users = mirror(store, "user:")
print(next(users))  # {{'user:1': ('string', -1, 'Ann')}}
```

Pages hold about 1,000 keys or members each, and are mixed with the changes made meanwhile. Whenever `complete` is 1,
the copy equals the state at one index, which includes all that was acknowledged before `INITIAL` was sent. Paging goes
through all keys of the database, so a page can be empty. Use a cursor only with the prefix and database it came from.

- `type` is as `TYPE` has it, or `none` for a key that was deleted or has expired. `expires` is in milliseconds since
  1970, or -1. A key is reported until the leader removes it, shortly after that time.
- `what` is the string, or a flat list of the changed fields, members or elements, each followed by its value or score,
  by an empty string in a set, or by nil if it was removed.
- List elements are named by positions, such as `8000000000000006`, which sort in list order and do not change.
- A collection that replaces another one is reported twice at one index, first as `none`.
- A renamed collection is reported with its members, up to {renamed:,} members or about 1 MB per entry. A larger one is
  reported without them: with a cursor they follow in pages, and `complete` is 0 until then.
- A change without a key means that the database was flushed.
- Concurrent writes share one entry, which reports only the last state of each key.
- A user that may read only `user:*` has to name a `PREFIX` that begins with `user:`.
- `BLOCK` waits for a change; 0 means no limit. With a cursor, the wait ends after {block_ms:,} ms at most, and an empty
  reply is confirmed with the leader, so a node that is cut off cannot pass for a quiet one.

| Error | Cause | Remedy |
|---|---|---|
| `RESYNC changes up to ... are not kept` | The position is too old for this node | another node, or `INITIAL` |
| `RESYNC the cursor belongs to cluster ...` | `restore`, `recover`, or another cluster at the address | `INITIAL` |
| `RESYNC entry ... has term ...` | The data directories were replaced by older copies | `INITIAL` |
| `RESYNC index ... is beyond the end ...` | The leader has no such entry; a node that only lags waits | `INITIAL` |
| `UNAVAILABLE` | The node is cut off, or lags for seconds | the same position, later or at another node |

A node keeps the last {entries:,} entries or {megabytes} MB, but none from before the snapshot that it loaded last.

Without a cursor, these errors begin with `ERR` instead of `RESYNC`. **Store cursors, not indexes.** A plain index does
not identify its cluster: once a restored cluster's log has grown past it, it is accepted.

## Listening to channels

What is published at one node is heard by the clients of all, in the same order everywhere: messages go through the log
like changes, and so take as long. Nothing is kept for who is not there, as in Redis. So it is with keyspace events,
which `CONFIG SET notify-keyspace-events` turns on for all nodes. With `CHANGES`, one can go on from where one was.

A node that catches up by a snapshot has missed messages, and closes the connections of all who listen.

## Commands

{commands}

## What differs from Redis 7.0

| What | Difference |
|---|---|
{differences}

## Limits

| What | At most |
|---|---|
{limits}

A longer value, or a longer request, is a protocol error and closes the connection, as in Redis. The last bound is that
of the messages between nodes, where control characters in texts below {long:,} bytes take six times their size: what is
beyond it is refused with `ERR`, and changes nothing. Until a password is given, a request may have 10 arguments of
16 kB. A script that goes beyond its limits is ended, and has changed nothing.

## Errors

| An error that begins with | means | Asking again |
|---|---|---|
| `ERR`, `WRONGTYPE` | the request was wrong, and changed nothing | brings the same |
| `ERR internal error` | a bug; nothing was changed, and the node's trail says more | brings the same |
| `OOM` | the keys need more memory than `maxmemory`: only what grows is refused | helps when keys were removed |
| `NOSCRIPT` | the script is not known, and was not run | with `EVAL` |
| `EXECABORT` | something was refused since `MULTI`, and nothing was done | once that is mended |
| `UNAVAILABLE` | nothing was changed: nobody led in time, or the answer to a read was lost | is safe |
| `UNKNOWN` | the leader was lost: the request may have been done, or may still be | may do it twice |
| `NOAUTH`, `WRONGPASS` | the password is missing, or another | with the password |
"""


def _commands() -> str:
    rows = []
    for group, commands in GROUPS.items():
        rows += [f"**{group.replace('-', ' ').capitalize()}**", "", "| Command | What it does |", "|---|---|"]
        for command in commands:
            names = [row for row in (command, *command.subcommands) if row.flags or not command.subcommands]
            rows += [f"| `{row.name.replace('|', ' ').upper()}` | {row.summary} |" for row in names]
        rows.append("")
    return "\n".join(rows).rstrip()


def text() -> str:
    """The whole document."""
    limits = {
        "databases": DATABASES,
        "bytes of a key, a field, or a member": KEY_BYTES_MAX,
        "bytes of a value": VALUE_BYTES_MAX,
        "arguments of a request": Limits().arguments_max,
        "bytes of a request": Limits().request_bytes_max,
        "bytes that a request or a transaction asks, changes, or is answered": PART_BYTES_MAX,
        "bytes of a script": TEXT_BYTES_MAX,
        "steps of a script: instructions of Lua, and 1,000 for each command": STEPS_MAX,
        "seconds of CPU time of a script": SECONDS_MAX,
        "bytes of memory that a script may use": MEMORY_BYTES_MAX,
        "scripts that are known": SCRIPTS_MAX,
        "bytes of all of them": SCRIPTS_BYTES_MAX,
    }
    return _TEXT.format(
        old=OLD_MAX_S,
        long=LONG,
        entries=CHANGED_ENTRIES_MAX,
        renamed=RENAMED_MEMBERS_MAX,
        block_ms=CURSOR_BLOCK_MS_MAX,
        megabytes=CHANGED_CHARACTERS_MAX // 1_000_000,
        commands=_commands(),
        differences="\n".join(f"| {what} | {difference} |" for what, difference in DIFFERENCES),
        limits="\n".join(f"| {what} | {limit:,} |" for what, limit in limits.items()),
    )


if __name__ == "__main__":
    print(text(), end="")
