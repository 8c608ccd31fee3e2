"""The channels and patterns of a connection, and the count of its messages, by which none is delivered twice."""

from collections import Counter
from typing import Final

from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower

_SUBSCRIBING: Final = {b"message": "subscribe", b"pmessage": "psubscribe", b"smessage": "ssubscribe"}


class Subscriptions:
    """A connection's channels and patterns, and the messages that it has received.

    Those are all messages up to the log `position`, and a number of later ones for each subscription. Every node sends
    the same messages in the same order, so counting them suffices.
    """

    def __init__(self) -> None:
        self._names: Final[dict[str, dict[str, None]]] = {}
        """The channels or patterns, by the command that subscribes to them."""
        self.position: str | None = None
        self._seen: Final[dict[tuple[str, str], int]] = {}
        self._ahead: Final = Counter[tuple[str, str]]()
        """By subscription: the messages after the position on the current connection, and the delivered later ones."""
        self._latest = b"?", ("", "")
        """The latest message up to the end of its channel or pattern, and that subscription."""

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
                del self._ahead[_subscribing(request), name]

    def clear(self) -> None:
        """Forget all subscriptions."""
        self._names.clear()
        self._ahead.clear()
        self._seen.clear()

    def restart(self) -> None:
        """Note that the messages after the position will be sent again, by another connection."""
        self._ahead.update(self._seen)
        self._seen.clear()

    def is_new(self, message: bytes) -> bool:
        """Count a message on the current connection, and return True unless an earlier one has delivered it."""
        head, key = self._latest
        if not message.startswith(head):
            head, key = self._latest = _subscription_of(message)
        self._seen[key] = self._seen.get(key, 0) + 1
        if self._ahead and self._ahead[key]:
            self._ahead[key] -= 1
            return False
        return True

    def advance(self, position: str | None) -> None:
        """Note that the current connection has sent exactly the messages up to `position`.

        Its node may lag behind an earlier one, so later messages may have been delivered already.
        """
        self.position = position
        self._seen.clear()


def _subscribing(request: Request) -> str:
    return ascii_lower(request[0]).replace("un", "")


def _subscription_of(message: bytes) -> tuple[bytes, tuple[str, str]]:
    """Return the start of a message that names its subscription, and the command and name of that."""
    _, _, word, length = message[:64].split(b"\r\n", 4)[:4]
    start = message.index(word) + len(word) + len(length) + 4
    end = start + int(length[1:])
    return message[:end], (_SUBSCRIBING[word], message[start:end].decode("latin-1"))
