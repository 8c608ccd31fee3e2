"""The checker's model of Redis' list commands. It shares no code with the store that it checks."""

from collections.abc import Callable, Sequence
from typing import Final, TypeAlias

from linearizability.strings import ERROR

Words: TypeAlias = list[bytes]


def _lpush(words: Words, arguments: Sequence[bytes]) -> object:
    words[:0] = reversed(arguments)
    return len(words)


def _rpush(words: Words, arguments: Sequence[bytes]) -> object:
    words.extend(arguments)
    return len(words)


def _if_there(push: Callable[[Words, Sequence[bytes]], object]) -> Callable[[Words, Sequence[bytes]], object]:
    return lambda words, arguments: push(words, arguments) if words else 0


def _lpop(words: Words, arguments: Sequence[bytes]) -> object:
    if not arguments:
        return words.pop(0) if words else None
    count = int(arguments[0])
    found = tuple(words[:count])
    del words[:count]
    return found or None


def _rpop(words: Words, arguments: Sequence[bytes]) -> object:
    words.reverse()
    found = _lpop(words, arguments)
    words.reverse()
    return found


def _range(words: Words, arguments: Sequence[bytes]) -> slice:
    first, last = (number + len(words) if number < 0 else number for number in map(int, arguments))
    return slice(max(first, 0), max(last + 1, 0))


def _ltrim(words: Words, arguments: Sequence[bytes]) -> object:
    words[:] = words[_range(words, arguments)]
    return b"OK"


def _lindex(words: Words, arguments: Sequence[bytes]) -> object:
    index = int(arguments[0])
    return words[index] if -len(words) <= index < len(words) else None


def _lset(words: Words, arguments: Sequence[bytes]) -> object:
    index, word = int(arguments[0]), arguments[1]
    if not -len(words) <= index < len(words):
        return ERROR
    words[index] = word
    return b"OK"


def _lrem(words: Words, arguments: Sequence[bytes]) -> object:
    """Model LREM with a non-negative count."""
    before, word = len(words), arguments[1]
    for _ in range(int(arguments[0]) or before):
        if word in words:
            words.remove(word)
    return before - len(words)


def _linsert(words: Words, arguments: Sequence[bytes]) -> object:
    where, pivot, word = arguments
    if pivot not in words:
        return -1 if words else 0
    words.insert(words.index(pivot) + (where == b"AFTER"), word)
    return len(words)


ON_LISTS: Final[dict[bytes, Callable[[Words, Sequence[bytes]], object]]] = {
    b"LPUSH": _lpush,
    b"RPUSH": _rpush,
    b"LPUSHX": _if_there(_lpush),
    b"RPUSHX": _if_there(_rpush),
    b"LPOP": _lpop,
    b"RPOP": _rpop,
    b"LRANGE": lambda words, arguments: tuple(words[_range(words, arguments)]),
    b"LTRIM": _ltrim,
    b"LINDEX": _lindex,
    b"LSET": _lset,
    b"LLEN": lambda words, _: len(words),
    b"LREM": _lrem,
    b"LINSERT": _linsert,
    b"LPOS": lambda words, arguments: words.index(arguments[0]) if arguments[0] in words else None,
}
"""List command models by name. Each updates the list in place, and returns the expected reply."""

CHANGE_LISTS: Final = frozenset(ON_LISTS) - {b"LRANGE", b"LINDEX", b"LLEN", b"LPOS"}
