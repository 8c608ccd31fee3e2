"""The state of an application's connection, which is set up again on each node that it moves to."""

from collections import Counter
from typing import Final, Literal, NamedTuple

from failover_client.frames import ReplySplitter, split_array
from failover_client.tracking import Tracking
from kvstore.resp.parser import Request
from kvstore.resp.text import ascii_lower

REQUIRED: Final = frozenset({"AUTH", "HELLO", "SELECT"})
"""The settings without which later requests would mean something else."""

_SUBSCRIBING: Final = {b"message": "subscribe", b"pmessage": "psubscribe", b"smessage": "ssubscribe"}

_WORD_BYTES: Final = 64
"""Estimated memory of a word, beyond its characters."""

_REJECTED: Final = ["REJECTED"]
"""An unknown command. It aborts a restored transaction, as a rejected command has aborted the original."""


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
    """The effects of the commands that a node has confirmed."""

    def __init__(self) -> None:
        self._settings: Final[dict[str, Request]] = {}
        self.profile = Profile()
        self.transaction: list[Request] | None = None
        """The commands queued since MULTI; None outside a transaction."""
        self.transaction_bytes = 0
        self.is_watching = False
        self.has_lost_watch = False
        """True if keys were watched on an earlier connection to a node, so that EXEC must reply nil."""
        self.is_monitoring = False
        self.reply_mode: Literal["on", "off", "skip"] = "on"
        self.subscriptions: Final = Subscriptions()
        self.tracking: Final = Tracking(self)

    @property
    def is_subscribed(self) -> bool:
        """True if the connection has any subscription."""
        return bool(self.subscriptions)

    def is_resp3(self) -> bool:
        """Return True after HELLO 3."""
        return self._settings.get("hello") == ["HELLO", "3"]

    @property
    def is_bound_to_node(self) -> bool:
        """True if the node holds state that a move would lose or have to replay, so only its failure causes one."""
        return self.is_watching or self.is_monitoring or self.tracking.is_on or self.is_subscribed

    @property
    def needs_own_connection(self) -> bool:
        """True if all requests must be sent on this connection, and not on one that the proxy's clients share."""
        return self.is_bound_to_node or "reads" in self._settings

    @property
    def user(self) -> str:
        """The name of the user that has logged in."""
        login = self._settings.get("auth", ())
        return login[1] if len(login) == 3 else "default"

    @property
    def null_array(self) -> bytes:
        """The reply to an EXEC whose watched keys have changed."""
        return b"_\r\n" if self.is_resp3() else b"*-1\r\n"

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

    def end_transaction(self) -> None:
        """Forget the queued commands and the watched keys."""
        self.transaction, self.is_watching, self.has_lost_watch = None, False, False
        self.transaction_bytes = 0


class Subscriptions:
    """A connection's channels and patterns, and the messages that it has received.

    Those are all messages up to the log `position`, and a number of later ones for each subscription. Every node sends
    the same messages in the same order, so counting them suffices.
    """

    def __init__(self) -> None:
        self._names: Final[dict[str, dict[str, None]]] = {}
        """The channels or patterns, by the command that subscribes to them."""
        self.position: str | None = None
        self._delivered = Counter[tuple[str, str]]()
        self._seen: Final = Counter[tuple[str, str]]()
        """By subscription, the numbers of messages after the position: in all, and on the current connection."""

    def __bool__(self) -> bool:
        """Return True if there is any subscription."""
        return any(self._names.values())

    def requests(self) -> list[Request]:
        """Return the requests that restore the subscriptions."""
        return [[command, *names] for command, names in self._names.items() if names]

    def confirmations(self, request: Request) -> int:
        """Return the number of replies to a valid request that subscribes or unsubscribes."""
        return len(request) - 1 or len(self._names.get(_subscribing(request), ())) or 1

    def record(self, request: Request) -> None:
        """Take note of a confirmed request that subscribes or unsubscribes."""
        names = self._names.setdefault(_subscribing(request), {})
        if "un" not in ascii_lower(request[0]):
            names.update(dict.fromkeys(request[1:]))
        else:
            for name in request[1:] or tuple(names):
                names.pop(name, None)
                del self._delivered[_subscribing(request), name]

    def clear(self) -> None:
        """Forget all subscriptions."""
        self._names.clear()
        self._delivered.clear()

    def restart(self) -> None:
        """Note that the messages after the position will be sent again, by another connection."""
        self._seen.clear()

    def is_new(self, message: bytes) -> bool:
        """Count a message on the current connection, and return True unless an earlier one has delivered it."""
        key = _subscription_of(message)
        seen = self._seen[key] = self._seen[key] + 1
        if seen <= self._delivered[key]:
            return False
        self._delivered[key] = seen
        return True

    def advance(self, position: str | None) -> None:
        """Note that the current connection has sent exactly the messages up to `position`.

        Its node may lag behind an earlier one, so later messages may have been delivered already.
        """
        self.position = position
        self._delivered -= self._seen
        self._seen.clear()


def _subscribing(request: Request) -> str:
    return ascii_lower(request[0]).replace("un", "")


def _subscription_of(message: bytes) -> tuple[str, str]:
    """Return the command and the channel or pattern by which the connection gets a message."""
    _, _, word, length = message[:64].split(b"\r\n", 4)[:4]
    start = message.index(word) + len(word) + len(length) + 4
    return _SUBSCRIBING[word], message[start : start + int(length[1:])].decode("latin-1")
