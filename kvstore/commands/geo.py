"""Geo commands. An index of positions is a sorted set whose scores are geohashes: see `kvstore.execution.geohash`."""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import islice, takewhile
from typing import Final, NamedTuple

from kvstore.commands.sorted_sets import zadd
from kvstore.execution import collections, geohash, scores
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from kvstore.execution.geohash import COLUMN_BITS, LATITUDE_MAX, LONGITUDE_MAX, ROW_BITS, Point, Shape
from kvstore.execution.key_specs import READ, UPDATE, key_after
from kvstore.execution.notifications import emits, stores
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import SORTED_SET
from kvstore.keyspace.sorted_index import encode_score, members_between, sorted_in_runs
from protocol.resp import replies
from protocol.resp.replies import Protocol
from protocol.resp.text import ascii_lower
from util.work import WORK

_METERS_PER_UNIT: Final = {"m": 1.0, "km": 1000.0, "ft": 0.3048, "mi": 1609.34}
_ADD_OPTIONS: Final = frozenset({"nx", "xx", "ch"})
_DETAILS: Final = frozenset({"withdist", "withhash", "withcoord"})
_POINT_WORK: Final = 5
"""Units of work to encode or decode one position."""
_SEARCH_BATCH: Final = 100


class _Match(NamedTuple):
    """A member that a search has found. Matches sort by distance."""

    distance_m: float
    member: str
    score: float
    point: Point


@dataclass(slots=True)
class _Search:
    """The parsed arguments of GEOSEARCH, GEORADIUS and their variants."""

    center: Point = field(default=Point(0, 0))
    shape: Shape = field(default=Shape(0, 0, is_circle=True))
    meters_per_unit: float = 1.0
    order: str = ""
    count: int | None = None
    destination: str | None = None
    options: set[str] = field(default_factory=set)
    """The names of the options that were given."""


def geoadd(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GEOADD key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]."""
    _, key, *words = arguments
    options = list(takewhile(_ADD_OPTIONS.__contains__, map(ascii_lower, words)))
    if (len(words) - len(options)) % 3 or {"nx", "xx"}.issubset(options):
        raise CommandError(SYNTAX)
    pairs: list[str] = []
    for at in range(len(options), len(words), 3):
        WORK.units += _POINT_WORK
        pairs += str(geohash.encode(_parse_point(words[at], words[at + 1]))), words[at + 2]
    return zadd(context, ("zadd", key, *options, *pairs))


def geopos(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GEOPOS key [member ...]."""
    null, points = replies.null_array(context.protocol), _points(context, arguments[1], arguments[2:])
    return replies.bounded_array(
        null if each is None else _point_reply(each, context.protocol) for each in points
    ), UNCHANGED


def geohash_(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GEOHASH key [member ...]."""
    texts = (point and geohash.to_text(point) for point in _points(context, arguments[1], arguments[2:]))
    return replies.bounded_array(replies.bulk_or_null(text, context.protocol) for text in texts), UNCHANGED


def geodist(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GEODIST key member member [M | KM | FT | MI]."""
    if len(arguments) > 5:
        raise CommandError(SYNTAX)
    meters_per_unit = _parse_unit(arguments[4]) if len(arguments) == 5 else 1.0
    one, other = _points(context, arguments[1], arguments[2:4])
    if one is None or other is None:
        return replies.null(context.protocol), UNCHANGED
    return _distance_reply(geohash.distance(one, other) / meters_per_unit), UNCHANGED


def search(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """GEOSEARCH key center shape [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH], and its variants.

    The center is `FROMMEMBER member` or `FROMLONLAT longitude latitude`, and the shape `BYRADIUS radius unit` or
    `BYBOX width height unit`. GEOSEARCHSTORE takes a destination first. GEORADIUS and GEORADIUSBYMEMBER take a center
    and a radius without the keywords.
    """
    name, words = ascii_lower(arguments[0]), deque(arguments[1:])
    parsed = _Search(destination=words.popleft() if name == "geosearchstore" else None)
    members = collections.for_read(context, words.popleft(), SORTED_SET)
    if name.startswith("georadius"):
        _parse_radius_arguments(parsed, name, words, members)
    while words:
        _parse_option(parsed, name, words, members)
    _check_options(parsed, arguments[0])
    matches = _select(members, parsed)
    if parsed.destination is None:
        return replies.bounded_array(_match_reply(match, parsed, context.protocol) for match in matches), UNCHANGED
    stores_distance = "storedist" in parsed.options
    stored = {
        match.member: scores.format_score(match.distance_m / parsed.meters_per_unit if stores_distance else match.score)
        for match in matches
    }
    return replies.integer(len(stored)), collections.replace(context, parsed.destination, SORTED_SET, stored)


def _points(context: ExecutionContext, key: str, names: tuple[str, ...]) -> Iterator[Point | None]:
    members = collections.for_read(context, key, SORTED_SET)
    WORK.units += _POINT_WORK * len(names)
    return (None if score is None else geohash.decode(float(score)) for score in map(members.get, names))


def _select(members: CollectionView, parsed: _Search) -> list[_Match]:
    """Return the matches in the order of the reply. COUNT selects the nearest, or with ANY the first that are found."""
    takes_any = "any" in parsed.options
    matches = list(islice(_matches(members, parsed.center, parsed.shape), parsed.count if takes_any else None))
    if parsed.order or (parsed.count and not takes_any):
        sign = -1 if parsed.order == "desc" else 1
        order = sorted_in_runs((sign * match.distance_m, at) for at, match in enumerate(matches))
        return [matches[at] for _, at in islice(order, parsed.count)]
    return matches


def _matches(members: CollectionView, center: Point, shape: Shape) -> Iterator[_Match]:
    west, east, south, north = geohash.bit_limits(center, shape)
    for names in _candidates(members, center, shape):
        WORK.units += _POINT_WORK * len(names)
        for member, text in zip(names, members.get_all(names), strict=True):
            bits = int(score := float(text or 0))
            if west <= bits & COLUMN_BITS <= east and south <= bits & ROW_BITS <= north:
                point = geohash.decode(score)
                if (distance_m := shape.distance_within(center, point)) is not None:
                    yield _Match(distance_m, member, score, point)


def _candidates(members: CollectionView, center: Point, shape: Shape) -> Iterator[list[str]]:
    """Yield the members in the cells that cover a shape, in batches."""
    WORK.units += 10 * _POINT_WORK
    order = members.order
    for low, high in geohash.score_ranges(center, shape):
        if count := order.count_between(first := encode_score(low), encode_score(high)):
            start = order.count_before(first)
            for at in range(start, start + count, _SEARCH_BATCH):
                yield members_between(order, at, min(at + _SEARCH_BATCH, start + count))


def _match_reply(match: _Match, parsed: _Search, protocol: Protocol) -> str:
    parts = [replies.bulk(match.member)]
    if "withdist" in parsed.options:
        parts.append(_distance_reply(match.distance_m / parsed.meters_per_unit))
    if "withhash" in parsed.options:
        parts.append(replies.integer(int(match.score)))
    if "withcoord" in parsed.options:
        parts.append(_point_reply(match.point, protocol))
    return replies.array(parts) if len(parts) > 1 else parts[0]


def _distance_reply(distance: float) -> str:
    return replies.bulk(f"{distance:.4f}")


def _point_reply(point: Point, protocol: Protocol) -> str:
    texts = (f"{degrees:.17f}".rstrip("0").rstrip(".") for degrees in point)
    return replies.array([replies.bulk(text) if protocol == 2 else f",{text}\r\n" for text in texts])


def _parse_radius_arguments(parsed: _Search, name: str, words: deque[str], members: CollectionView) -> None:
    """Parse the center and the radius of GEORADIUS or GEORADIUSBYMEMBER."""
    if "bymember" not in name:
        parsed.center = _parse_point(words.popleft(), words.popleft())
    elif members.count:
        parsed.center = _position_of(members, words.popleft())
    else:  # Redis does not check these arguments if the key is missing
        for _ in range(3):
            words.popleft()
        return
    _parse_circle(parsed, words)


def _parse_option(parsed: _Search, name: str, words: deque[str], members: CollectionView) -> None:
    """Parse the next option, and remove its words."""
    is_search, given = name.startswith("geosearch"), parsed.options
    match option := ascii_lower(words.popleft()):
        case "withdist" | "withhash" | "withcoord" | "any":
            pass
        case "storedist" if name == "geosearchstore":
            pass
        case "asc" | "desc":
            parsed.order = option
        case "count" if words:
            parsed.count = _parse_count(words.popleft())
        case "store" | "storedist" if words and name in {"georadius", "georadiusbymember"}:
            parsed.destination = words.popleft()
            given.discard("storedist")
        case "frommember" if is_search and words and "fromlonlat" not in given:
            member = words.popleft()
            parsed.center = _position_of(members, member) if members.count else parsed.center
        case "fromlonlat" if is_search and len(words) >= 2 and "frommember" not in given:
            parsed.center = _parse_point(words.popleft(), words.popleft())
        case "byradius" if is_search and len(words) >= 2 and "bybox" not in given:
            _parse_circle(parsed, words)
        case "bybox" if is_search and len(words) >= 3 and "byradius" not in given:
            _parse_box(parsed, words)
        case _:
            raise CommandError(SYNTAX)
    given.add(option)


def _check_options(parsed: _Search, spelling: str) -> None:
    is_search = ascii_lower(spelling).startswith("geosearch")
    if parsed.destination is not None and parsed.options & _DETAILS:
        storing = "GEOSEARCHSTORE" if is_search else "STORE option in GEORADIUS"
        raise CommandError(f"ERR {storing} is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
    if is_search and not parsed.options & {"frommember", "fromlonlat"}:
        raise CommandError(f"ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for {spelling}")
    if is_search and not parsed.options & {"byradius", "bybox"}:
        raise CommandError(f"ERR exactly one of BYRADIUS and BYBOX can be specified for {spelling}")
    if "any" in parsed.options and parsed.count is None:
        raise CommandError("ERR the ANY argument requires COUNT argument")


def _position_of(members: CollectionView, member: str) -> Point:
    score = members.get(member)
    if score is None:
        raise CommandError("ERR could not decode requested zset member")
    return geohash.decode(float(score))


def _parse_point(longitude: str, latitude: str) -> Point:
    point = Point(scores.parse_score(longitude), scores.parse_score(latitude))
    if abs(point.longitude) > LONGITUDE_MAX or abs(point.latitude) > LATITUDE_MAX:
        raise CommandError(f"ERR invalid longitude,latitude pair {point.longitude:f},{point.latitude:f}")
    return point


def _parse_circle(parsed: _Search, words: deque[str]) -> None:
    radius = scores.parse_score(words.popleft(), "ERR need numeric radius")
    if radius < 0:
        raise CommandError("ERR radius cannot be negative")
    parsed.meters_per_unit = _parse_unit(words.popleft())
    diameter_m = 2 * radius * parsed.meters_per_unit
    parsed.shape = Shape(diameter_m, diameter_m, is_circle=True)


def _parse_box(parsed: _Search, words: deque[str]) -> None:
    width = scores.parse_score(words.popleft(), "ERR need numeric width")
    height = scores.parse_score(words.popleft(), "ERR need numeric height")
    if width < 0 or height < 0:
        raise CommandError("ERR height or width cannot be negative")
    parsed.meters_per_unit = _parse_unit(words.popleft())
    parsed.shape = Shape(width * parsed.meters_per_unit, height * parsed.meters_per_unit, is_circle=False)


def _parse_unit(text: str) -> float:
    meters = _METERS_PER_UNIT.get(ascii_lower(text))
    if meters is None:
        raise CommandError("ERR unsupported unit provided. please use M, KM, FT, MI")
    return meters


def _parse_count(text: str) -> int:
    count = parse_integer(text)
    if count <= 0:
        raise CommandError("ERR COUNT must be > 0")
    return count


def _radius_keys(first_option: int) -> tuple[KeySpec, ...]:
    """Return the key specifications of GEORADIUS or GEORADIUSBYMEMBER, whose options start at this position."""
    options = {"count": 1, "store": 1, "storedist": 1}
    return *READ, *(
        KeySpec("OW update", first_option, keyword=word, find=key_after(word.lower(), first_option, options))
        for word in ("STORE", "STOREDIST")
    )


_STORING: Final = "write denyoom movablekeys"
_STORE_KEYS: Final = (KeySpec("OW update"), KeySpec("RO access", first=2))
GEO: Final = (
    Command("geoadd", -5, "write denyoom", "3.2.0", "Add members with their positions", geoadd, UPDATE,
            events=emits("z", "zadd")),
    Command("geodist", -4, "readonly", "3.2.0", "Get the distance between two members", geodist, READ),
    Command("geohash", -2, "readonly", "3.2.0", "Get the positions of members as geohashes", geohash_, READ),
    Command("geopos", -2, "readonly", "3.2.0", "Get the longitude and latitude of members", geopos, READ),
    Command("georadius", -6, _STORING, "3.2.0", "Get or store the members near a position", search, _radius_keys(6),
            events=stores("z", "georadiusstore")),
    Command("georadius_ro", -6, "readonly", "3.2.10", "Get the members near a position", search, READ),
    Command("georadiusbymember", -5, _STORING, "3.2.0", "Get or store a member's neighbors", search, _radius_keys(5),
            events=stores("z", "georadiusstore")),
    Command("georadiusbymember_ro", -5, "readonly", "3.2.10", "Get a member's neighbors", search, READ),
    Command("geosearch", -7, "readonly", "6.2.0", "Get the members in a circle or box", search, READ),
    Command("geosearchstore", -8, "write denyoom", "6.2.0", "Store the result of GEOSEARCH", search, _STORE_KEYS,
            events=stores("z", "geosearchstore")),
)  # fmt: skip
