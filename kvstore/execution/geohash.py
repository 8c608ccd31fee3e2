"""Geohashes and distances on a spherical Earth, computed as in Redis.

A grid of level n divides longitude and latitude into 2^n steps each. A cell's geohash interleaves the bits of its
column and row, so the cells inside a coarser cell form one range of numbers. A score is a geohash at level 26.
"""

import math
from typing import Final, NamedTuple

LONGITUDE_MAX: Final = 180.0
LATITUDE_MAX: Final = 85.05112878
"""The limit of the Web Mercator projection, in degrees."""
ROW_BITS: Final = 0x5555_5555_5555_5555
COLUMN_BITS: Final = ROW_BITS << 1
"""The bits of a geohash that come from its row, and from its column. Alone, they compare as those numbers do."""

_LEVELS: Final = 26
_MARGIN: Final = 0.0001
"""Degrees that exceed the size of the finest cell, and all rounding errors."""
_EARTH_RADIUS_M: Final = 6372797.560856
_HALF_EQUATOR_M: Final = 20037726.37
_BASE32: Final = "0123456789bcdefghjkmnpqrstuvwxyz"
_NEIGHBORS: Final = ((0, 0), (0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1))
"""The steps east and north to a cell itself and to its neighbors. Unsorted results come in this order, as in Redis."""


class Point(NamedTuple):
    """A position in degrees."""

    longitude: float
    latitude: float


class _Bounds(NamedTuple):
    """The edges of an area in degrees."""

    west: float
    east: float
    south: float
    north: float


class _Cell(NamedTuple):
    """A cell of the grid of one level."""

    column: int
    row: int
    level: int

    @property
    def geohash(self) -> int:
        # Reading binary digits in base 4 puts a zero bit before each of them.
        return int(f"{self.column:b}", 4) << 1 | int(f"{self.row:b}", 4)

    @property
    def bounds(self) -> _Bounds:
        return _Bounds(*_edges(self.column, self.row, 1 << self.level))

    def neighbor(self, east: int, north: int) -> _Cell:
        """Return the cell that is these steps away; the grid wraps around at its edges."""
        steps = 1 << self.level
        column = (self.column + east) % steps if east else self.column
        return _Cell(column, (self.row + north) % steps if north else self.row, self.level)


class Shape(NamedTuple):
    """The extent of a search around its center: a box, or a circle whose diameter is the width and the height."""

    width_m: float
    height_m: float
    is_circle: bool

    def distance_within(self, center: Point, point: Point) -> float | None:
        """Return a point's distance from the center in meters, or None if it is outside the shape."""
        if self.is_circle:
            meters = distance(center, point)
            return meters if meters <= self.width_m / 2 else None
        corner = Point(center.longitude, point.latitude)
        is_inside = distance(corner, center) <= self.height_m / 2 and distance(point, corner) <= self.width_m / 2
        return distance(center, point) if is_inside else None


def encode(point: Point) -> int:
    """Return the score of a position."""
    return _cell_of(point, _LEVELS).geohash


def decode(score: float) -> Point:
    """Return the center of a score's cell. Any score gives a position, since ZADD can write to the same key."""
    bits = f"{int(score) % 2**64 if math.isfinite(score) else 0:064b}"
    west, east, south, north = _edges(int(bits[::2], 2), int(bits[1::2], 2), 1 << _LEVELS)
    return Point(min((west + east) / 2, LONGITUDE_MAX), min((south + north) / 2, LATITUDE_MAX))


def to_text(point: Point) -> str:
    """Return the standard geohash of 11 characters, whose grid reaches the poles. As in Redis, the last is always 0."""
    bits = _cell_of(point, _LEVELS, latitude_max=90.0).geohash
    return "".join(_BASE32[bits >> shift & 31] for shift in range(2 * _LEVELS - 5, 0, -5)) + "0"


def distance(one: Point, other: Point) -> float:
    """Return the great-circle distance in meters, by the haversine formula."""
    latitude, other_latitude = math.radians(one.latitude), math.radians(other.latitude)
    across = math.sin((math.radians(other.longitude) - math.radians(one.longitude)) / 2)
    if not across:
        return _EARTH_RADIUS_M * abs(other_latitude - latitude)
    along = math.sin((other_latitude - latitude) / 2)
    haversine = along * along + math.cos(latitude) * math.cos(other_latitude) * across * across
    return 2 * _EARTH_RADIUS_M * math.asin(math.sqrt(min(haversine, 1.0)))


def score_ranges(center: Point, shape: Shape) -> list[tuple[int, int]]:
    """Return the half-open score ranges of up to nine cells that cover a shape."""
    box = _bounding_box(center, shape)
    cell = _cell_of(center, _level_for(center, shape))
    if cell.level > 1 and not _neighbors_cover(cell, box):
        cell = _cell_of(center, cell.level - 1)
    own = cell.bounds
    needs_column = {-1: own.west >= box.west, 0: True, 1: own.east <= box.east}
    needs_row = {-1: own.south >= box.south, 0: True, 1: own.north <= box.north}
    geohashes = dict.fromkeys(
        cell.neighbor(east, north).geohash
        for east, north in _NEIGHBORS
        if cell.level == 1 or (needs_column[east] and needs_row[north])
    )
    shift = 2 * (_LEVELS - cell.level)
    return [(geohash << shift, (geohash + 1) << shift) for geohash in geohashes]


def bit_limits(center: Point, shape: Shape) -> tuple[int, int, int, int]:
    """Return the least and the greatest `COLUMN_BITS`, and then `ROW_BITS`, that a score within a shape can have.

    So many candidates of a search need no decoding. A shape that reaches an edge of the grid excludes none.
    """
    longitude, latitude = center
    half_height = math.degrees(shape.height_m / 2 / _EARTH_RADIUS_M) + _MARGIN
    if (polar_edge := abs(latitude) + half_height) < LATITUDE_MAX:
        across = shape.width_m / 4 / _EARTH_RADIUS_M / math.cos(math.radians(polar_edge))  # see `distance`
        half_width = math.degrees(2 * math.asin(min(across, 1.0))) + _MARGIN
        if abs(longitude) + half_width < LONGITUDE_MAX:
            low = encode(Point(longitude - half_width, latitude - half_height))
            high = encode(Point(longitude + half_width, latitude + half_height))
            return low & COLUMN_BITS, high & COLUMN_BITS, low & ROW_BITS, high & ROW_BITS
    return 0, COLUMN_BITS, 0, ROW_BITS


def _edges(column: int, row: int, steps: int) -> tuple[float, float, float, float]:
    return (
        -LONGITUDE_MAX + column / steps * (2 * LONGITUDE_MAX),
        -LONGITUDE_MAX + (column + 1) / steps * (2 * LONGITUDE_MAX),
        -LATITUDE_MAX + row / steps * (2 * LATITUDE_MAX),
        -LATITUDE_MAX + (row + 1) / steps * (2 * LATITUDE_MAX),
    )


def _cell_of(point: Point, level: int, latitude_max: float = LATITUDE_MAX) -> _Cell:
    column = (point.longitude + LONGITUDE_MAX) / (2 * LONGITUDE_MAX) * (1 << level)
    row = (point.latitude + latitude_max) / (2 * latitude_max) * (1 << level)
    return _Cell(int(column), int(row), level)


def _level_for(center: Point, shape: Shape) -> int:
    """Estimate the finest level at which a cell and its neighbors cover a shape. Cells narrow towards the poles."""
    reach_m = (shape.width_m if shape.is_circle else math.hypot(shape.width_m, shape.height_m)) / 2
    if not reach_m:
        return _LEVELS
    level = -1 - (abs(center.latitude) > 66) - (abs(center.latitude) > 80)
    while reach_m < _HALF_EQUATOR_M and level < _LEVELS:
        reach_m *= 2
        level += 1
    return max(level, 1)


def _bounding_box(center: Point, shape: Shape) -> _Bounds:
    """Return the edges of a shape. It spans the most degrees of longitude at the edge that is nearer to a pole."""
    half_height = math.degrees(min(shape.height_m / 2, _HALF_EQUATOR_M) / _EARTH_RADIUS_M)
    polar_edge = abs(center.latitude) + half_height
    half_width = math.degrees(shape.width_m / 2 / _EARTH_RADIUS_M / math.cos(math.radians(polar_edge)))
    longitude, latitude = center
    return _Bounds(longitude - half_width, longitude + half_width, latitude - half_height, latitude + half_height)


def _neighbors_cover(cell: _Cell, box: _Bounds) -> bool:
    return (
        cell.neighbor(-1, 0).bounds.west <= box.west
        and cell.neighbor(1, 0).bounds.east >= box.east
        and cell.neighbor(0, -1).bounds.south <= box.south
        and cell.neighbor(0, 1).bounds.north >= box.north
    )
