"""Per-connection state, and the handlers of the commands that concern only that state (HELLO, AUTH, CLIENT, ...)."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal

from msgspec import UNSET, UnsetType

from kvstore.commands.admin.acl_users import password_hash
from kvstore.connections.activity import Activity
from kvstore.connections.auth import Users
from kvstore.connections.clients import CONSOLE_NAME, Clients
from kvstore.connections.diagnostics.recorder import Diagnostics
from kvstore.connections.discovery import Discovery
from kvstore.connections.node_port import NodePort
from kvstore.connections.subscriptions import Subscriptions
from kvstore.connections.tracking.table import Tracking
from kvstore.execution.errors import SYNTAX, AccessDeniedError, CommandError, parse_integer
from kvstore.execution.spec import Command
from protocol.resp import replies
from protocol.resp.constants import DATABASES, DEFAULT_USER, HELLO_VERSION
from protocol.resp.replies import OK, Protocol
from protocol.resp.text import ascii_lower, integer

_AUTH_FAILED: Final = "WRONGPASS invalid username-password pair or user is disabled."
_AUTH_NOT_CONFIGURED: Final = (
    "ERR AUTH <password> called without any password configured for the default user. "
    "Are you sure your configuration is correct?"
)
_HELLO_FIRST: Final = (
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> "
    "option can be used to authenticate the client and select the RESP protocol version at the same time"
)

SETS_MODE: Final = frozenset(
    {
        *("auth", "hello", "select", "multi", "reset", "quit", "client|reply", "client|tracking", "monitor"),
        *("subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe"),
    }
)
"""Commands that change what later requests mean, or what the client receives. If one fails in an outage, the connection
is closed: these commands cannot fail that way in Redis, so clients go on without checking the reply.
"""


@dataclass(slots=True, kw_only=True)
class Connection:
    """The state of one client connection. `users` is the node's copy of the ACL users; `address` is the client's."""

    node: NodePort
    id: int
    address: str
    local_address: str = ""
    users: Users
    clients: Clients
    diagnostics: Diagnostics
    user: str = DEFAULT_USER
    is_authenticated: bool = False
    """True if the client has authenticated, or needs no password."""
    has_failed_auth: bool = False
    """True from a failed authentication until its delay has passed or its error reply is sent."""
    credential: str | None = field(default=None, repr=False)
    """The hash of the password that the client logged in with; None if it gave none."""
    is_confirmed: bool = True
    """True if the login was checked against ACL users that the leader has confirmed to be up to date."""
    protocol: Protocol = 2
    db: int = 0
    name: str = ""
    library: str = ""
    library_version: str = ""
    activity: Activity = field(default_factory=Activity)
    is_closing: bool = False
    wants_only_rdb: bool = False
    """True after `REPLCONF rdb-only 1`, by which a client shows that it is no replica."""
    reply_mode: Literal["on", "off", "skip"] = "on"
    """The mode from CLIENT REPLY; `skip` drops only the reply to the next request."""
    is_attached: bool = False
    """True after SESSION ATTACH: the client receives notices (`protocol.resp.notices`), and can change nodes."""
    tracking: Tracking | None = None
    """The state of client-side caching; None while it is off."""
    is_no_evict: bool = False
    is_no_touch: bool = False
    serves_stale_reads: bool = False
    """True if the node has `--stale-reads`. Otherwise READONLY changes nothing: Cluster clients send it unasked."""
    allows_stale_reads: bool = False
    """True after READONLY at such a node: this node may serve reads from its own, possibly stale, state."""
    has_used_master: bool = False
    """True if this node has been the named master at or after the client's READONLY."""
    queue: list[tuple[str, ...]] | None = None
    """The commands queued since MULTI; None outside a transaction."""
    transaction_bytes: int = 0
    is_aborted: bool = False
    """True if a command was rejected since MULTI, so that EXEC fails with EXECABORT."""
    confirms_exec: bool = False
    """True if a queued command requires that the leader confirms this node's ACL users to be up to date at EXEC."""
    subscriptions: Subscriptions = field(default_factory=Subscriptions)
    """The subscriptions of all clients of the node, shared between connections."""
    discovery: Discovery = field(default_factory=Discovery)
    """The node's view of the cluster, shared between connections."""
    subscription_count: int = 0
    """Number of channels and patterns that this client is subscribed to."""
    watched: dict[tuple[int, str], str] = field(default_factory=dict)
    """By database and key, the version (the number of its last change) that a key had at the time of WATCH."""
    has_failed_watch: bool = False
    """True if a WATCH has failed where it cannot in Redis, so that the next EXEC must not execute."""

    def reset(self) -> None:
        """Restore the state of a new connection, as RESET does; the library name and version are kept."""
        self.user, self.is_authenticated = DEFAULT_USER, self.users.allows_anonymous
        self.credential, self.is_confirmed = None, False
        self.protocol, self.db, self.name, self.allows_stale_reads = 2, 0, "", False
        self.subscriptions.forget(self.id)
        self.subscription_count = 0
        self.reply_mode, self.is_no_evict, self.is_no_touch = "on", False, False
        self.clients.monitors.pop(self.id, None)
        self.stop_tracking()
        self.forget_transaction()

    def stop_tracking(self) -> None:
        """Turn client-side caching off."""
        self.tracking = None
        self.clients.tracking.stop(self.id)

    @property
    def redirect(self) -> int:
        """The ID of the client that gets this one's invalidations; 0 for itself, and -1 if it is not tracking."""
        return -1 if self.tracking is None else self.tracking.redirect

    @property
    def login(self) -> tuple[str, str | None]:
        """The user's name and ACL rules."""
        return self.user, self.users.records.get(self.user)

    def may_read(self, key: str) -> bool:
        """Return True if the client has logged in, and the key patterns of its user let it read this key."""
        return self.is_authenticated and self.users.may_read(self.user, key)

    def forget_transaction(self) -> None:
        """Discard the queued commands and the watched keys."""
        self.queue, self.transaction_bytes, self.is_aborted, self.watched = None, 0, False, {}
        self.confirms_exec = self.has_failed_watch = False

    def limit_stale_reads(self, command: Command) -> None:
        """Take note of a command that follows READONLY.

        Cluster clients send READONLY on every connection, because a Redis master ignores it. So at the named master it
        applies only while the node has no majority, and a write ends it: no client writes to a replica.
        """
        if self.discovery.is_named_master:
            self.has_used_master = True
            self.allows_stale_reads = not ("write" in command.flags or command.may_write)

    def may_be_stale(self, command: Command) -> bool | UnsetType:
        """Return the value of `Call.may_be_old` for a command."""
        if not self.allows_stale_reads or "readonly" not in command.flags or command.may_write:
            return UNSET
        return not (self.has_used_master and self.discovery.has_master)

    def authenticate(self, user: str, password: str) -> None:
        """Log the client in as `user`, or raise `CommandError` if the password is wrong."""
        if self.has_failed_auth or not self.users.admits(user, password):  # a transaction gets only one attempt
            self.has_failed_auth = True
            raise AccessDeniedError(_AUTH_FAILED, "auth", "AUTH", user)
        self.user, self.is_authenticated = user, True
        self.credential, self.is_confirmed = password_hash(password), False

    def check_login(self, *, is_final: bool) -> None:
        """Check the client's password again against the current ACL users, unless its login is already confirmed.

        `is_final` marks the login as confirmed: the leader has verified that these users are up to date.
        """
        if not self.is_confirmed:
            given, users = self.credential, self.users
            self.is_authenticated = users.allows_anonymous if given is None else users.admits_hash(self.user, given)
            self.is_confirmed = is_final

    @property
    def call_user(self) -> str | UnsetType:
        """The user name to put into a `Call`; unset for `default`."""
        return UNSET if self.user == DEFAULT_USER else self.user

    def check(self, command: Command, arguments: tuple[str, ...]) -> None:
        """Raise `CommandError` if the client may not run this command; close the connection if its user was deleted."""
        if "no_auth" in command.flags:
            return
        self.is_closing = self.is_closing or not self.users.has(self.user)
        self.users.check(self.user, command, arguments)

    def log_denial(self, error: CommandError, *, in_transaction: bool) -> None:
        """Add an error to the ACL log if it is a failed login or a missing permission."""
        if isinstance(error, AccessDeniedError):
            self.diagnostics.acl_log.add(
                error,
                user=self.user,
                context="multi" if in_transaction else "toplevel",
                client=client_line(self.fields()).removesuffix("\n"),
                unix_s=self.node.unix_time(),
            )

    def log_if_administrative(self, arguments: Sequence[str], reply: str) -> None:
        """Pass a command that this node has answered itself to the administrative log, if the client has logged in."""
        if self.is_authenticated:
            self.diagnostics.admin_log.add(self.user, self.address, arguments, reply, self.db)

    def feed_monitors(self, arguments: Sequence[str]) -> None:
        """Show one of this client's commands to the clients that have sent MONITOR."""
        self.clients.feed_monitors(arguments, unix_s=self.node.unix_time(), db=self.db, address=self.address)

    def fields(self, *, is_blocked: bool = False) -> dict[str, object]:
        """Return this connection's fields of CLIENT LIST: all those of Redis 7.2, which client libraries require.

        The sizes of buffers that exist only in Redis are 0.
        """
        channels, patterns = (len(self.subscriptions.names(self.id, kind)) for kind in "sp")
        states = {
            "O": self.id in self.clients.monitors,
            "P": self.subscription_count,
            "x": self.queue is not None,
            "b": is_blocked,
            "t": self.tracking,
            "R": self.tracking and self.tracking.is_redirect_broken,
            "B": self.tracking and self.tracking.mode == "bcast",
            "r": self.allows_stale_reads,
            "e": self.is_no_evict,
            "T": self.is_no_touch,
        }
        flags = "".join(flag for flag, is_set in states.items() if is_set) or "N"
        queued, queued_bytes = (-1, 0) if self.queue is None else (len(self.queue), self.transaction_bytes)
        activity, socket = self.activity, self.node.socket(self.id)
        return {
            "id": self.id,
            "addr": self.address,
            "laddr": self.local_address,
            "fd": socket.fd,
            "name": self.name,
            "age": activity.age_s,
            "idle": activity.idle_s,
            "flags": flags,
            "db": self.db,
            "sub": channels,
            "psub": patterns,
            "ssub": self.subscriptions.shard_count_of(self.id),
            "multi": queued,
            "qbuf": socket.input_bytes,
            "qbuf-free": 0,
            "argv-mem": 0,
            "multi-mem": queued_bytes,
            "rbs": 0,
            "rbp": 0,
            "obl": 0,
            "oll": socket.output_chunks,
            "omem": socket.output_bytes,
            "tot-mem": socket.input_bytes + queued_bytes + socket.output_bytes,
            "events": socket.events,
            "cmd": ascii_lower(activity.command) or "NULL",
            "user": self.user,
            "redir": self.redirect,
            "resp": self.protocol,
            "lib-name": self.library,
            "lib-ver": self.library_version,
        }


def client_line(fields: Mapping[str, object]) -> str:
    """Format a connection's fields as a line of CLIENT LIST."""
    return " ".join(f"{name}={value}" for name, value in fields.items()) + "\n"


def hello(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle HELLO [protocol [AUTH user password] [SETNAME name]]."""
    protocol = _protocol(arguments[1]) if len(arguments) > 1 else connection.protocol
    name = _hello_options(connection, arguments[2:])
    if not connection.is_authenticated:
        raise CommandError(_HELLO_FIRST)
    connection.protocol = protocol
    if name is not None:
        connection.name = name
    if name == CONSOLE_NAME:
        connection.clients.add_observer(connection.id)
    told = {
        "server": replies.bulk("redis"),
        "version": replies.bulk(HELLO_VERSION),
        "proto": replies.integer(protocol),
        "id": replies.integer(connection.id),
        "mode": replies.bulk("standalone"),
        "role": replies.bulk("master"),
        "modules": replies.array([]),
    }
    return replies.mapping([(replies.bulk(key), value) for key, value in told.items()], protocol)


def _protocol(text: str) -> Protocol:
    match integer(text):
        case None:
            raise CommandError("ERR Protocol version is not an integer or out of range")
        case 2:
            return 2
        case 3:
            return 3
        case _:
            raise CommandError("NOPROTO unsupported protocol version")


def _hello_options(connection: Connection, options: tuple[str, ...]) -> str | None:
    """Process the options of HELLO: authenticate if AUTH is given, and return the name from SETNAME, if any."""
    name = None
    while options:
        match ascii_lower(options[0]), len(options):
            case "auth", count if count > 2:
                connection.authenticate(options[1], options[2])
                options = options[3:]
            case "setname", count if count > 1:
                name = _printable(options[1], "Client names")
                options = options[2:]
            case _:
                raise CommandError(f"ERR Syntax error in HELLO option '{options[0]}'")
    return name


def _printable(text: str, what: str) -> str:
    """Return `text` if it is safe in a line of CLIENT LIST (printable ASCII, no spaces); otherwise raise
    `CommandError`.
    """
    if not all("!" <= character <= "~" for character in text):
        raise CommandError(f"ERR {what} cannot contain spaces, newlines or special characters.")
    return text


def auth(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle AUTH [user] password."""
    if len(arguments) > 3:
        raise CommandError(SYNTAX)
    if len(arguments) == 2 and connection.users.allows_anonymous:
        raise CommandError(_AUTH_NOT_CONFIGURED)
    connection.authenticate(arguments[1] if len(arguments) == 3 else "default", arguments[-1])
    return OK


def whoami(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle ACL WHOAMI: reply with the name of the connection's user."""
    return replies.bulk(connection.user)


def select(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle SELECT database."""
    db = parse_integer(arguments[1])
    if not 0 <= db < DATABASES:
        raise CommandError("ERR DB index is out of range")
    connection.db = db
    return OK


def echo(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle ECHO message."""
    return replies.bulk(arguments[1])


def quit_(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle QUIT: close the connection after the reply."""
    connection.is_closing = True
    return OK


def reset(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle RESET: restore the state of a new connection."""
    connection.reset()
    return "+RESET\r\n"


def readonly(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle READONLY: allow stale reads, if this node serves them (see `Connection.limit_stale_reads`)."""
    connection.allows_stale_reads = connection.serves_stale_reads
    connection.has_used_master = connection.discovery.is_named_master
    return OK


def readwrite(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle READWRITE: make reads linearizable again."""
    connection.allows_stale_reads = False
    return OK


def changes(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Reject CHANGES inside a transaction, where a command cannot block."""
    raise CommandError("ERR CHANGES is not allowed in transactions")


def multi(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle MULTI: start queuing commands."""
    if connection.queue is not None:
        raise CommandError("ERR MULTI calls can not be nested")
    connection.queue = []
    return OK


def discard(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle DISCARD: drop the queued commands and the watched keys."""
    if connection.queue is None:
        raise CommandError("ERR DISCARD without MULTI")
    connection.forget_transaction()
    return OK


def unwatch(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle UNWATCH: stop watching all keys."""
    connection.watched, connection.transaction_bytes, connection.has_failed_watch = {}, 0, False
    return OK


def client_id(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle CLIENT ID: reply with the number of the connection."""
    return replies.integer(connection.id)


def client_info(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle CLIENT INFO: reply with this connection's line of CLIENT LIST."""
    return replies.verbatim(client_line(connection.fields()), connection.protocol)


def client_getname(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle CLIENT GETNAME: reply with the connection's name, or null."""
    return replies.bulk_or_null(connection.name or None, connection.protocol)


def client_setname(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT SETNAME name."""
    connection.name = _printable(arguments[2], "Client names")
    return OK


def client_setinfo(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT SETINFO LIB-NAME name and CLIENT SETINFO LIB-VER version."""
    match ascii_lower(arguments[2]):
        case "lib-name":
            connection.library = _printable(arguments[3], arguments[2])
        case "lib-ver":
            connection.library_version = _printable(arguments[3], arguments[2])
        case _:
            raise CommandError(f"ERR Unrecognized option '{arguments[2]}'")
    return OK


def client_no_evict(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT NO-EVICT ON|OFF: at the limit for all clients' buffers, close other connections first."""
    connection.is_no_evict = _is_on(arguments[2])
    return OK


def client_no_touch(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT NO-TOUCH ON|OFF. It only sets a flag, because no client's access to a key is recorded."""
    connection.is_no_touch = _is_on(arguments[2])
    return OK


def _is_on(switch: str) -> bool:
    if ascii_lower(switch) not in {"on", "off"}:
        raise CommandError(SYNTAX)
    return ascii_lower(switch) == "on"
