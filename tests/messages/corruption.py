"""Ways to corrupt a valid datagram, as a network, a buggy program or an attacker would. The caller gives the seed."""

import json
from collections.abc import Callable
from random import Random
from typing import TypeAlias

Fields: TypeAlias = dict[str, object]

HUGE = (-1, 2**31, 2**53, 2**63, 2**64, 10**40, -(10**40))
WRONG: tuple[object, ...] = (
    None,
    True,
    0,
    -1,
    1.5,
    1e300,
    "",
    "FFFF",
    "ZZZZ",
    "0001\n",
    [],
    {},
    [[]],
    [None],
    {"": {}},
)


def flipped_bytes(datagram: bytes, random: Random) -> bytes:
    """Change a few bytes."""
    damaged = bytearray(datagram)
    for _ in range(random.randint(1, 4)):
        damaged[random.randrange(len(damaged))] ^= random.randint(1, 255)
    return bytes(damaged)


def truncated(datagram: bytes, random: Random) -> bytes:
    """Cut off the end, or everything."""
    return datagram[: random.randrange(len(datagram))]


def inserted(datagram: bytes, random: Random) -> bytes:
    """Insert noise, a piece of the datagram itself, or half a surrogate pair."""
    position = random.randrange(len(datagram))
    start = random.randrange(len(datagram))
    pieces = (random.randbytes(3), datagram[start : start + 20], b"\\ud800", b"\xed\xa0\x80", b"\0", b'"')
    return datagram[:position] + random.choice(pieces) + datagram[position:]


def duplicated_key(datagram: bytes, random: Random) -> bytes:
    """Repeat one field, with another value."""
    name = random.choice(sorted(json.loads(datagram)))
    return datagram[:-1] + f',"{name}":{json.dumps(random.choice(WRONG))}}}'.encode()


def removed_field(datagram: bytes, random: Random) -> bytes:
    """Remove one field."""
    fields = json.loads(datagram)
    del fields[random.choice(sorted(fields))]
    return json.dumps(fields).encode()


def wrong_value(datagram: bytes, random: Random) -> bytes:
    """Replace one value, at any depth, by one of another type or an absurd one."""
    return _with_a_value_changed(datagram, random, lambda _: random.choice((*WRONG, *HUGE)))


def swapped_values(datagram: bytes, random: Random) -> bytes:
    """Swap the values of two fields."""
    fields = json.loads(datagram)
    one, other = random.sample(sorted(fields), 2)
    fields[one], fields[other] = fields[other], fields[one]
    return json.dumps(fields).encode()


def shifted_number(datagram: bytes, random: Random) -> bytes:
    """Change one number slightly, so that the message is well formed but may be impossible."""
    return _with_a_value_changed(
        datagram, random, lambda value: value + random.choice((-1, 1)) if isinstance(value, int) else value
    )


def nested(datagram: bytes, random: Random) -> bytes:
    """Nest one value deeply in brackets."""
    depth = random.choice((1, 3, 50, 400))
    opened, closed = random.choice((("[", "]"), ('{"a":', "}")))
    return _with_text_for_a_value(datagram, random, opened * depth + "1" + closed * depth)


def long_number(datagram: bytes, random: Random) -> bytes:
    """Replace one value by a number that fits no machine word."""
    digits = random.choice(("9" * 30, "1" + "0" * 1000, "1e9999", "-1e9999", "0.000000001e-400", "1e22", "01"))
    return _with_text_for_a_value(datagram, random, digits)


def only_noise(datagram: bytes, random: Random) -> bytes:
    """Replace the whole message by noise."""
    return random.randbytes(random.randrange(len(datagram)))


def in_a_list(datagram: bytes, random: Random) -> bytes:
    """Wrap the message in a list."""
    return b"[" + datagram * random.randint(1, 2) + b"]"


MUTATIONS: tuple[Callable[[bytes, Random], bytes], ...] = (
    flipped_bytes,
    truncated,
    inserted,
    duplicated_key,
    removed_field,
    wrong_value,
    swapped_values,
    shifted_number,
    nested,
    long_number,
    only_noise,
    in_a_list,
)


def _with_a_value_changed(datagram: bytes, random: Random, change: Callable[[object], object]) -> bytes:
    """Change one value of the object, or of one that lies in it, three levels down at most."""
    fields = json.loads(datagram)
    place: Fields = fields
    for _ in range(3):
        inner = [entry for value in place.values() for entry in _objects_in(value)]
        if not inner or random.random() < 0.5:
            break
        place = random.choice(inner)
    name = random.choice(sorted(place))
    place[name] = change(place[name])
    return json.dumps(fields).encode()


def _objects_in(value: object) -> list[Fields]:
    members = value if isinstance(value, list) else [value]
    return [member for member in members if isinstance(member, dict) and member]


def _with_text_for_a_value(datagram: bytes, random: Random, text: str) -> bytes:
    marker = "4815162342"
    return _with_a_value_changed(datagram, random, lambda _: marker).replace(f'"{marker}"'.encode(), text.encode())
