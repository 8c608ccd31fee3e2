"""The life of a client session on the leader: `SESSION OPEN`, `RESULT` and `CLOSE`.

A client sends one numbered request at a time, and never sends a number twice. The entry with a request's changes also
holds its number and reply. After a lost connection, `SESSION RESULT` returns that reply, or makes sure that the request
never executes.
"""

from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from typing import Final

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError, parse_integer
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from kvstore.keyspace.records import SESSION
from kvstore.keyspace.session_table import SMALL_REPLY_MAX, TTL_MS, SessionRecord, user_of
from messages.snapshot import Change
from protocol.resp import replies
from protocol.resp.sessions import EXPIRIES

SESSIONS_MAX: Final = 100_000
"""Maximum number of sessions of one user; see `is_at_limit`."""
REPLIES_BYTES_MAX: Final = 128 * 2**20
"""Maximum size of one user's stored replies. Beyond it, writes with a reply above `SMALL_REPLY_MAX` are refused."""
EVICTABLE_AFTER_MS: Final = 60_000
"""Milliseconds without a change after which a session or its reply may be dropped, once its user is at a limit."""
EVICTED_REPLIES_MAX: Final = 100
"""Maximum number of replies that one request drops."""

STORED_REPLY_MAX: Final = 16 * 2**20
"""Maximum length of a stored reply. For a longer one, the session stores `REPLY_DROPPED`."""

NO_SESSION: Final = "NOSESSION the session has ended, or this request number was used; the request was not executed"
TOO_MANY_SESSIONS: Final = "SESSIONSFULL this user has {} active client sessions, which is its limit; try again"
TOO_MANY_REPLIES: Final = (
    "SESSIONSFULL this user's client sessions hold {} bytes of replies, which is its limit; "
    "the request was not executed"
)
REPLY_DROPPED: Final = "UNKNOWN the request was executed, but its reply was too long to be stored"
_ENDED: Final = "NOSESSION the session has expired or was closed"
_SUPERSEDED: Final = "NOSESSION the session has a later request"
_EVICTED: Final = "NOSESSION the reply was dropped after a minute, at the limit of stored replies"


def is_at_limit(own: int, total: int, limit: int) -> bool:
    """Return True if a user that holds `own` of the `total` may take no more.

    All users share twice the `limit`, and each may hold as much as is still free. So a single user gets the whole
    `limit`, and however much it takes, the next user can still take half of the rest.
    """
    return own >= 2 * limit - total


def _evictable(context: ExecutionContext, names: Iterable[str]) -> Iterator[str]:
    overlay = context.overlay
    idle = overlay.keyspace.sessions.unused_since(context.now_ms - EVICTABLE_AFTER_MS, names)
    return (name for name in idle if name not in overlay.changed)


def evict_replies(context: ExecutionContext, user: str) -> None:
    """Drop the oldest large replies of a user at its limit, or if it has none, those of the user with the most.

    Their clients have crashed, have lost their node while idle, or have no timer to free them.
    """
    table = context.overlay.keyspace.sessions
    names = table.of(user).large or table.largest().large
    for name in tuple(islice(_evictable(context, names), EVICTED_REPLIES_MAX)):
        free_reply(context, name, SessionRecord.decode(table.records[name]), _EVICTED)


def free_reply(context: ExecutionContext, name: str, session: SessionRecord, error: str = _SUPERSEDED) -> None:
    """Replace a session's large reply with an error. Without any reply, `RESULT` would deny the execution."""
    if len(session.reply) > SMALL_REPLY_MAX:
        context.overlay.put_session(
            name, session._replace(used_at_ms=context.now_ms, reply=replies.error(error)).encode()
        )


def record_expiries(context: ExecutionContext, name: str, number: int, user: str, expiries: dict[str, int]) -> None:
    """Store the expiry times of the keys from which a request has popped, as the reply of the session's companion."""
    pairs = ((replies.bulk(key), replies.integer(at_ms)) for key, at_ms in expiries.items())
    reply = replies.array([item for pair in pairs for item in pair])
    context.overlay.put_session(name + EXPIRIES, SessionRecord(context.now_ms, number, user, reply).encode())


def deletions_for(context: ExecutionContext, users: Collection[str]) -> list[Change]:
    """Return the changes that delete all sessions of these users, including those opened in the current batch."""
    overlay = context.overlay
    names = [name for user in users for name in overlay.keyspace.sessions.of(user).names]
    names += (
        name
        for name, content in overlay.changed.items()
        if content and name.startswith(SESSION) and user_of(content) in users
    )
    return [(name, None) for name in dict.fromkeys(names)]


def find_session(context: ExecutionContext, name: str) -> SessionRecord | None:
    """Return the session with this record name, unless it is missing, has expired, or belongs to another user."""
    content = context.overlay.record(name)
    if content is None:
        return None
    session = SessionRecord.decode(content)
    return session if session.user == context.user and context.now_ms <= session.used_at_ms + TTL_MS else None


def parse_number(text: str) -> int:
    """Parse a request number."""
    if (number := parse_integer(text)) < 1:
        raise CommandError("ERR request numbers start at 1")
    return number


def open_(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:  # noqa: ARG001 - handler signature
    """SESSION OPEN: reply with the ID of a new session.

    The server chooses the ID, so a delayed copy of this command cannot bring back a closed session. The random part
    keeps it distinct from the IDs before a restore.
    """
    table = context.overlay.keyspace.sessions
    own = table.of(context.user).names
    session_id = f"{context.index:x}.{context.random.getrandbits(48):x}"
    changes: list[tuple[str, str | None]] = []
    if is_at_limit(len(own), len(table.records), SESSIONS_MAX):
        if (evicted := next(_evictable(context, own), None)) is None:
            raise CommandError(TOO_MANY_SESSIONS.format(len(own)))
        changes.append((evicted, None))
    changes.append((SESSION + session_id, SessionRecord(context.now_ms, 0, context.user).encode()))
    return replies.bulk(session_id), changes


def result(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SESSION RESULT id number: reply as `SESSION RUN` did, or with an empty array if the request changed nothing.

    In that case the number is marked as used, because a frozen node may still forward the request.
    """
    name, number = SESSION + arguments[2], parse_number(arguments[3])
    session = find_session(context, name)
    if session is None or number < session.number:
        raise CommandError(_ENDED if session is None else _SUPERSEDED)
    if number == session.number:
        return session.reply or replies.array([]), UNCHANGED
    return replies.array([]), [(name, SessionRecord(context.now_ms, number, session.user).encode())]


def close(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SESSION CLOSE id: free a session. None of its requests executes after this."""
    names = SESSION + arguments[2], SESSION + arguments[2] + EXPIRIES
    return replies.OK, [(name, None) for name in names if find_session(context, name) is not None] or UNCHANGED


_FLAGS: Final = "noscript skip_monitor"
_SUBCOMMANDS: Final = (
    Command("session|attach", 2, f"{_FLAGS} no_auth", "7.0.0", "Make this connection receive notices about its node"),
    Command("session|close", 3, _FLAGS, "7.0.0", "Free a session", close, may_write=True, usage="<id>"),
    Command("session|cluster", 2, f"{_FLAGS} no_auth", "7.0.0", "Get the IDs of the cluster and of its ancestors"),
    Command("session|down", 4, f"{_FLAGS} no_auth", "7.0.0", "Check if a member is unreachable", usage="<host> <port>"),
    Command("session|invalidations", 2, f"{_FLAGS} no_auth", "7.0.0", "Allow CLIENT TRACKING after SESSION ATTACH"),
    Command("session|leader", 2, f"{_FLAGS} no_auth", "7.0.0", "Check if this node is the leader"),
    Command(
        "session|messages", -2, _FLAGS, "7.0.0", "Get missed pub/sub messages, and a position", usage="[<position>]"
    ),
    Command(
        "session|multiplex", 3, f"{_FLAGS} no_auth", "7.0.0", "Carry many connections on this one", usage="<token>"
    ),
    Command("session|nodes", 2, _FLAGS, "7.0.0", "List the addresses of the members"),
    Command("session|open", 2, _FLAGS, "7.0.0", "Open a session", open_, may_write=True),
    Command(
        "session|result",
        4,
        _FLAGS,
        "7.0.0",
        "Get the reply to a request, or prevent its execution",
        result,
        may_write=True,
        usage="<id> <number>",
    ),
    Command(
        "session|run",
        -6,
        _FLAGS,
        "7.0.0",
        "Execute commands at most once, and store their replies",
        usage="<id> <number> [RETRY] <count> <word> ... [<count> <word> ...] ...",
    ),
    Command(
        "session|take", 4, f"{_FLAGS} no_auth", "7.0.0", "Move a circuit to this connection", usage="<token> <circuit>"
    ),
)
SESSION_COMMAND: Final = Command("session", -2, "", "7.0.0", "Execute requests exactly once", subcommands=_SUBCOMMANDS)
SESSION_SUBCOMMANDS: Final = frozenset(command.name for command in _SUBCOMMANDS)
"""The names of the subcommands. Every user may run them, also inside MULTI; the commands in `RUN` are checked."""
