"""Where clients are answered otherwise than by Redis 7.0, and why; `docs/clients.md` is made of it."""

from typing import Final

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
