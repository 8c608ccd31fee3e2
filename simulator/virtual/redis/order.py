"""The check that a connection's commands take effect in the order sent, which linearizability does not cover."""

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from simulator.virtual.redis.workloads.random_commands import Command

TAKES_EFFECT_IN_ORDER: Final = "what one connection asks takes effect in that order (docs/clients.md)"


class ProgramOrder:
    """Checks a connection's reads against its own writes; `done_at` maps each value to its acknowledgement time.

    The check relies on two properties of the workload: string values are unique, and counters only increase.
    """

    def __init__(self, client: str, done_at: Mapping[str, float], report: Callable[[str, str], None]) -> None:
        self._client: Final = client
        self._done_at: Final = done_at
        self._report: Final = report
        self._written: Final[dict[str, tuple[str, float]]] = {}
        """The last value that this connection wrote to each key, and the time at which it sent that write."""
        self._overwritten: Final[set[str]] = set()
        self._counted: Final[dict[str, int]] = {}

    def was_there(self, text: object, at: float) -> bool:
        """Return True if the write of the value `text` was acknowledged before `at`."""
        return isinstance(text, bytes) and self._done_at.get(text.decode(), at) < at

    def answered(self, command: Command, answer: object, asked_at: float, behind: Iterable[Command]) -> None:
        """Check the reply to the oldest pending command; `behind` holds the commands already sent after it."""
        match command, answer:
            case ("SET", key, value), b"OK":
                if key in self._written:
                    self._overwritten.add(self._written[key][0])
                self._written[key] = value, asked_at
            case (("INCR" | "INCRBY"), key, *_), int(count):
                self._count(key, count)
            case ("GET", key), bytes(text) if text.isdigit():
                self._count(key, int(text))
            case ("GET", key), bytes(text):
                self._read(key, text.decode(), behind)
            case _:
                pass

    def _count(self, key: str, count: int) -> None:
        if count < self._counted.get(key, count):
            sentence = f"{self._client} has counted {key} up to {self._counted[key]}, and then sees {count}"
            self._report(TAKES_EFFECT_IN_ORDER, sentence)
        self._counted[key] = count

    def _read(self, key: str, text: str, behind: Iterable[Command]) -> None:
        if any(command[:3] == ("SET", key, text) for command in behind):
            self._report(TAKES_EFFECT_IN_ORDER, f"{self._client} reads {text[:20]} in {key} before it sends that write")
        written, asked_at = self._written.get(key, (text, 0.0))
        if text != written and (text in self._overwritten or self._done_at.get(text, asked_at) < asked_at):
            sentence = f"{self._client} has written {written[:20]} to {key}, and then reads {text[:20]}, which is older"
            self._report(TAKES_EFFECT_IN_ORDER, sentence)
