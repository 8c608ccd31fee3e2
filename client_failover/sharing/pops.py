"""The commands that take elements for a client that has left: their fate, and the writes that put them back.

A pop of a list or a sorted set is undone if it blocks, or is its client's only request. Putting back is a new write: it
can follow a DEL. A key that it creates gets the expiry that the key had at the pop. A move or an XREADGROUP leaves its
element assigned to a worker that never saw it. That is only reported, because the application's own recovery may have
given the element to another worker already. No report has the contents of an element.

The proxy's log line names the keys and the IDs of stream entries, but never has a job's contents. If the proxy cannot
learn the result, the line says where an element may be. For a pop that does not block, it tries until `--timeout`.

If the key is gone, the element returns with the expiry that it had at the pop, or not at all if that has passed. For a
key with a TTL, the client's user needs `EVAL`, `EXISTS` and `PEXPIREAT`.

Putting back never replaces a newer score.
"""

from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

from client_failover.commands import BLOCKING_POPS, NO_ELEMENTS, POPS, SCRIPTS
from client_failover.frames import ReplySplitter, split_array, text_of
from client_failover.session import Ticket
from protocol.resp.parser import Request
from protocol.resp.sessions import EXPIRIES
from protocol.resp.text import ascii_lower, integer

WORDS_MAX: Final = 5
CHARACTERS_MAX: Final = 100
"""Maximum number of keys in a description, and their length."""

_MOVES: Final = frozenset({"blmove", "brpoplpush", "lmove", "rpoplpush"})
_UNDOABLE: Final = POPS - {"spop"}
_TAKING: Final = POPS | _MOVES | {"xreadgroup"}

_PUT_BACK: Final = """
local key, at_ms, command = KEYS[1], ARGV[1], ARGV[2]
local is_new = redis.call('exists', key) == 0
if is_new then redis.call('pexpireat', key, at_ms) end -- without the permission, fail before the first write
if command == 'ZADD' then
    for at = 3, #ARGV, 2 do redis.call(command, key, 'NX', ARGV[at], ARGV[at + 1]) end
else
    for at = 3, #ARGV do redis.call(command, key, ARGV[at]) end
end
if is_new then redis.call('pexpireat', key, at_ms) end
"""
"""A key that exists keeps its own expiry, which may have been renewed."""


class Fate(NamedTuple):
    """The outcome for the elements of one request, with a sentence for the log. `reason` explains a loss."""

    kind: Literal["undone", "stranded", "lost"]
    text: str
    reason: str = ""


class _GroupRead(NamedTuple):
    """The arguments of an XREADGROUP. `keys` has only the streams from which it takes new entries."""

    group: str
    consumer: str
    is_noack: bool
    keys: list[str]


def is_blocking_pop(request: Request) -> bool:
    """Return True for a blocking command whose reply is the only copy of its element."""
    return ascii_lower(request[0]) in BLOCKING_POPS


def takes_elements(request: Request) -> bool:
    """Return True for a command whose elements no other client gets."""
    return ascii_lower(request[0]) in _TAKING and bool(_keys_of(request))


def may_take_elements(request: Request) -> bool:
    """Return True for such a command, or for a script."""
    return takes_elements(request) or ascii_lower(request[0]) in SCRIPTS


def put_back(reverse: Request, failure: str) -> Fate:
    """Return the fate of a popped element after the write `reverse`. `failure` is empty if that has succeeded."""
    if failure:
        return unknown_fate(reverse, failure)
    return Fate("undone", f"Put back what was popped from {_quoted(reverse[1:2])}")


def unknown_fate(request: Request, reason: str) -> Fate:
    """Return the fate of the elements that a request may have taken."""
    element, place = f"An element of {_quoted(_keys_of(request), ' or ')}", _place_of(request)
    return Fate("stranded" if place else "lost", f"{element} may be {place or 'lost'}", reason)


def fate_of(request: Request, reply: bytes) -> Fate | None:
    """Return the fate of the elements in a reply that no client reads; None if it has none."""
    if reply.startswith(b"-UNKNOWN"):
        return unknown_fate(request, text_of(reply))
    if reply.startswith(NO_ELEMENTS):
        return None
    name = ascii_lower(request[0])
    if name == "xreadgroup":
        taken = " and ".join(_entries_in(reply, _keys_of(request)))
    else:
        key, words = _taken_by(request, reply)
        count = len(words) // 2 if name.startswith("z") else len(words)
        taken = f"{'an element' if count == 1 else f'{count} elements'} from {_quoted([key])}"
    if not taken:
        return None
    if place := _place_of(request):
        return Fate("stranded", f"{name.upper()} took {taken}, now {place}")
    return Fate("lost", f"{name.upper()} took {taken}", "nothing will deliver that again")


def reverse_of(pop: Request, reply: bytes) -> Request | None:
    """Return the write that undoes a pop of a list or a sorted set; None for any other request, or an empty reply.

    A member that is back keeps its newer score.
    """
    if (name := ascii_lower(pop[0])) not in _UNDOABLE or reply.startswith(NO_ELEMENTS):
        return None
    key, words = _taken_by(pop, reply)
    if name.startswith(("z", "bz")):
        pairs = zip(words[1::2], words[::2], strict=True)
        return ["ZADD", key, "NX", *(word for pair in pairs for word in pair)]
    if name.endswith("mpop"):
        count_at = 2 if name == "blmpop" else 1
        is_left = ascii_lower(pop[count_at + 1 + int(pop[count_at])]) == "left"
    else:
        is_left = name.endswith("lpop")
    return ["LPUSH" if is_left else "RPUSH", key, *reversed(words)]


def ask_expiries(ticket: Ticket) -> Request:
    """Return the request for the expiry times that the keys of a run had when it popped from them."""
    return ["SESSION", "RESULT", ticket.session_id + EXPIRIES, str(ticket.number)]


def with_expiry(reverse: Request, expiries: bytes) -> Request:
    """Return a write like `reverse` that also restores the key's expiry, if the reply to `ask_expiries` has one."""
    command, key, *words = reverse
    pairs = list(_strings_in(expiries)) if expiries[:1] == b"*" else []
    if (at_ms := dict(zip(pairs[::2], pairs[1::2], strict=True)).get(key)) is None:
        return reverse
    return ["EVAL", _PUT_BACK, "1", key, at_ms, command, *words[command == "ZADD" :]]


def _taken_by(pop: Request, reply: bytes) -> tuple[str, list[str]]:
    """Return the key from which a pop or a move has taken, and the elements, each with its score if it has one."""
    name, words = ascii_lower(pop[0]), list(_strings_in(reply))
    return words.pop(0) if name in BLOCKING_POPS or name.endswith("mpop") else pop[1], words


def _keys_of(request: Request) -> list[str]:
    """Return the keys from which a request takes, or to which it puts back."""
    name = ascii_lower(request[0])
    if name == "xreadgroup":
        return _parse_group_read(request).keys
    if name.endswith("mpop"):
        words = request[2:] if name in BLOCKING_POPS else request[1:]
        return words[1:][: integer("".join(words[:1])) or 0]
    return request[1:-1] if name in BLOCKING_POPS else request[1:2]


def _place_of(request: Request) -> str:
    """Return the place where a request keeps what it has taken; empty if there is none."""
    name = ascii_lower(request[0])
    if name == "xreadgroup" and not (read := _parse_group_read(request)).is_noack:
        return f"pending for the consumer {_quoted([read.consumer])} of the group {_quoted([read.group])}"
    return f"in the list {_quoted(request[2:3])}" if name in _MOVES else ""


def _parse_group_read(request: Request) -> _GroupRead:
    group, consumer, is_noack, words = "", "", False, iter(request[1:])
    while (option := ascii_lower(next(words, "streams"))) != "streams":
        if option == "group":
            group, consumer = next(words, ""), next(words, "")
        is_noack |= option == "noack"
    rest = list(words)
    keys = [key for key, start in zip(rest, rest[len(rest) // 2 :], strict=False) if start == ">"]
    return _GroupRead(group, consumer, is_noack, keys)


def _entries_in(reply: bytes, keys: list[str]) -> Iterator[str]:
    """Describe the entries of each of these streams in the reply to an XREADGROUP. They are consecutive."""
    items = _items(reply)
    for key, entries in zip(items[::2], items[1::2], strict=True) if reply[:1] == b"%" else map(_items, items):
        if text_of(key) in keys and (ids := [text_of(_items(entry)[0]) for entry in _items(entries)]):
            span = f"entry {ids[0]}" if len(ids) == 1 else f"entries {ids[0]} to {ids[-1]}"
            yield f"the {span} of {_quoted([text_of(key)])}"


def _quoted(words: Sequence[str], separator: str = ", ") -> str:
    shown = [ascii(word[:CHARACTERS_MAX]) + "..." * (len(word) > CHARACTERS_MAX) for word in words[:WORDS_MAX]]
    return separator.join(shown) + (f" and {len(words) - WORDS_MAX} more" if len(words) > WORDS_MAX else "")


def _items(frame: bytes) -> list[bytes]:
    return ReplySplitter().feed(split_array(frame)[1])


def _strings_in(frame: bytes) -> Iterator[str]:
    if frame[:1] in {b"*", b"~"}:
        for item in _items(frame):
            yield from _strings_in(item)
    else:
        yield text_of(frame)
