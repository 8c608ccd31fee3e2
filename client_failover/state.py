"""The state of an application's connection, which is set up again on each node that it moves to."""

from collections.abc import Callable
from typing import Final, Literal, NamedTuple

from client_failover.frames import ReplySplitter, error_reply, split_array
from client_failover.subscriptions import Subscriptions
from client_failover.tracking import ClientIds, Tracking
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

REQUIRED: Final = frozenset({"AUTH", "HELLO", "SELECT"})
"""The settings without which later requests would mean something else."""

_WORD_BYTES: Final = 64
"""Estimated memory of a word, beyond its characters."""

_REJECTED: Final = ["REJECTED"]
"""An unknown command. It aborts a restored transaction, as a rejected command has aborted the original."""
_WATCH_REFUSED: Final = error_reply(
    "EXECABORT Transaction discarded because of: an earlier WATCH on this connection failed"
)


def user_of(login: tuple[str, ...]) -> str:
    """Return the name of the user, given the arguments of AUTH."""
    return login[0] if len(login) == 2 else "default"


class Profile(NamedTuple):
    """The settings on which the meaning of a simple command depends. `login` has the arguments of AUTH, if any."""

    login: tuple[str, ...] = ()
    db: str = "0"
    protocol: str = "2"

    def requests(self, name: str) -> list[Request]:
        """Return the requests that give a connection these settings, and a name."""
        login = [["AUTH", *self.login]] if self.login else []
        select = [["SELECT", self.db]] if self.db != "0" else []
        return [*login, *select, ["HELLO", self.protocol, "SETNAME", name]]


class ConnectionState:
    """The effects of the commands that a node has confirmed. The arguments are those of `Tracking`."""

    def __init__(self, deliver: Callable[[bytes], None], flush: Callable[[], None], ids: ClientIds | None) -> None:
        self._settings: Final[dict[str, Request]] = {}
        self.profile = Profile()
        self._first_user: str | None = None
        self.library = "", ""
        """The name and the version that the client has given with `CLIENT SETINFO`; empty if it has not."""
        self.transaction: list[Request] | None = None
        """The commands queued since MULTI; None outside a transaction."""
        self.transaction_bytes = 0
        self.is_watching = False
        self.has_lost_watch = False
        """True if keys were watched on an earlier connection to a node, so that EXEC must reply nil."""
        self._has_refused_watch = False
        self.is_monitoring = False
        self.was_killed = False
        """True after a `CLIENT KILL`. The connection is then not resumed."""
        self.reply_mode: Literal["on", "off", "skip"] = "on"
        self.subscriptions: Final = Subscriptions()
        self.tracking: Final = Tracking(self, deliver, flush, ids)

    @property
    def is_subscribed(self) -> bool:
        """True if the connection has any subscription."""
        return bool(self.subscriptions)

    def is_resp3(self) -> bool:
        """Return True after HELLO 3."""
        return self._settings.get("hello") == ["HELLO", "3"]

    @property
    def is_in_transaction(self) -> bool:
        """True between WATCH or MULTI and EXEC."""
        return self.transaction is not None or self.is_watching

    @property
    def is_bound_to_node(self) -> bool:
        """True if the node holds state that a move would lose or have to replay, so only its failure causes one."""
        return self.is_watching or self.is_monitoring or self.tracking.is_on or bool(self.subscriptions)

    @property
    def needs_own_connection(self) -> bool:
        """True if all requests must be sent on this connection, and not on one that the proxy's clients share."""
        return self.is_bound_to_node or "reads" in self._settings

    @property
    def user(self) -> str:
        """The name of the user that has logged in."""
        return user_of(self.profile.login)

    @property
    def has_first_user(self) -> bool:
        """True if the connection has logged in, and the application has not switched to another user since."""
        return bool(self.profile.login) and self.user == self._first_user

    def renew_login(self, login: tuple[str, ...]) -> None:
        """Replace the first login."""
        self._first_user = None
        self.record(["AUTH", *login])

    @property
    def null_array(self) -> bytes:
        """The reply to an EXEC whose watched keys have changed."""
        return b"_\r\n" if self.is_resp3() else b"*-1\r\n"

    @property
    def lost_watch_reply(self) -> bytes:
        """The reply to an EXEC whose keys no node watches. A client whose WATCH has failed may not expect nil."""
        return _WATCH_REFUSED if self._has_refused_watch else self.null_array

    def settings(self) -> list[Request]:
        """Return the requests that restore the login, and then the other settings."""
        return [self._settings[key] for key in sorted(self._settings, key=lambda key: (key != "auth", key == "hello"))]

    def record(self, request: Request) -> None:
        """Take note of a command that has succeeded outside a transaction, or in one that was executed."""
        name = ascii_lower(request[0])
        if name in {"auth", "select"}:
            self._settings[name] = [name.upper(), *request[1:]]
        elif name == "readonly":
            self._settings["reads"] = request
        elif name == "readwrite":
            self._settings.pop("reads", None)
        elif name == "hello":
            self._record_hello(request)
        elif name == "client" and ascii_lower(request[1]) in {"no-evict", "no-touch", "setinfo", "setname"}:
            self._settings[ascii_lower(" ".join(request[1:-1]))] = request
            self.note_library(request)
        elif name == "multi":
            self.transaction = []
        elif name == "monitor":
            self.is_monitoring = True
        elif name == "reset":
            self._reset()
        elif name in {"discard", "unwatch"}:
            self.end_transaction()
        login, select, hello = (self._settings.get(each, ()) for each in ("auth", "select", "hello"))
        self.profile = Profile(tuple(login[1:]), select[1] if select else "0", hello[1] if hello else "2")
        self._first_user = self._first_user or (self.user if login else None)

    def note_library(self, request: Request) -> None:
        """Take note of a `CLIENT SETINFO`. It identifies the library even if the user has no permission to run it."""
        words, (name, version) = [*map(ascii_lower, request[:-1])], self.library
        if words == ["client", "setinfo", "lib-name"]:
            self.library = request[-1], version
        elif words == ["client", "setinfo", "lib-ver"]:
            self.library = name, request[-1]

    def _record_hello(self, request: Request) -> None:
        if len(request) > 1:
            self._settings["hello"] = ["HELLO", request[1]]
        options = request[2:]
        while options:
            if ascii_lower(options[0]) == "auth":
                self.record(options[:3])
                options = options[3:]
            else:  # the user may lack the permission for CLIENT SETNAME
                self._settings["setname"], options = ["HELLO", request[1], *options[:2]], options[2:]

    def _reset(self) -> None:
        for name in [name for name in self._settings if not name.startswith("setinfo")]:
            del self._settings[name]
        self.end_transaction()
        self.subscriptions.clear()
        self.tracking.stop()
        self.is_monitoring, self.reply_mode = False, "on"

    def enqueue(self, request: Request, *, is_rejected: bool) -> None:
        """Take note of a command inside MULTI."""
        assert self.transaction is not None
        if is_rejected:
            self.transaction[:] = [_REJECTED]
        elif not self.is_aborted:
            self.transaction.append(request)
            self.transaction_bytes += sum(len(word) + _WORD_BYTES for word in request)

    @property
    def is_aborted(self) -> bool:
        """True if a command was rejected since MULTI."""
        return self.transaction == [_REJECTED]

    def record_exec(self, reply: bytes) -> None:
        """End the transaction, and take note of the settings that it has changed."""
        queued = self.transaction or []
        self.end_transaction()
        names = {"auth", "client", "hello", "readonly", "readwrite", "select"}
        if reply[:1] == b"*" and any(ascii_lower(request[0]) in names for request in queued):
            for request, outcome in zip(queued, ReplySplitter().feed(split_array(reply)[1]), strict=False):
                if outcome[:1] != b"-":
                    self.record(request)
                    self.tracking.learn_id(request, outcome)

    def watch(self) -> None:
        """Take note of a WATCH outside a transaction."""
        self.is_watching = True

    def note_refused_watch(self) -> None:
        """Take note of a WATCH that has reached no node. The client may have sent its transaction already."""
        self.is_watching = self.has_lost_watch = self._has_refused_watch = True

    def set_reply_mode(self, mode: Literal["on", "off", "skip"]) -> None:
        """Take note of `CLIENT REPLY`, or of the end of a skip."""
        self.reply_mode = mode

    def note_detached(self, now: float) -> None:
        """Take note that the connection to the node has ended, with all that only that node knew."""
        self.has_lost_watch = self.is_watching
        self.tracking.note_detached(now)

    def end_transaction(self) -> None:
        """Forget the queued commands and the watched keys."""
        self.transaction, self.is_watching, self.has_lost_watch = None, False, False
        self.transaction_bytes, self._has_refused_watch = 0, False
