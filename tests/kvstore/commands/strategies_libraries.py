"""Generated Lua expressions that call `cmsgpack`, `struct` and `cjson`, with valid and invalid arguments."""

import json

import msgspec
from hypothesis import strategies as st

from tests.kvstore.commands.strategies_scripts import quoted


def calls(name: str, *arguments: st.SearchStrategy[str]) -> st.SearchStrategy[str]:
    return st.tuples(*arguments).map(lambda given: f"{name}({', '.join(given)})")


def lists(items: st.SearchStrategy[str], size_max: int = 4) -> st.SearchStrategy[str]:
    return st.lists(items, min_size=1, max_size=size_max).map(", ".join)


def words(text: str) -> st.SearchStrategy[str]:
    return st.sampled_from(text.split())


NUMBERS = st.one_of(
    st.builds("{}2^{}+{}".format, st.sampled_from(["", "-"]), words("0 5 7 8 15 16 31 32 53 62"), st.integers(-1, 1)),
    st.floats(-(2.0**62), 2.0**62).map(repr),
    st.floats(-(2.0**62), 2.0**62, width=32).map(repr),
)
"""Numbers whose conversion to an integer is defined in C."""
FLOATS = NUMBERS | words("1/0 -1/0 tonumber('nan') 2^63 -2^63 2^64 1e300 2^-149 2^-150 2^-1074 2^128-2^103 1+2^-24")
BYTES = st.binary(max_size=24).map(lambda data: quoted(data.decode("latin-1")))
STRINGS = BYTES | words("31 32 255 256 65535 65536").map("('x'):rep({})".format)
VALUES = st.recursive(
    FLOATS | STRINGS | words("nil true false {} type cjson.null {[2]=1} {[0]=1} {[1.5]=1} {('x'):rep(16):byte(1,-1)}"),
    lambda inner: lists(inner).map("{{{}}}".format) | inner.map("{{key = {}}}".format),
    max_leaves=6,
)
_ENCODED = st.recursive(
    st.one_of(st.none(), st.integers(-(2**63), 2**64 - 1), st.floats(), st.text(max_size=3), st.binary(max_size=1)),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.none() | st.text(max_size=2), inner, max_size=3),
    max_leaves=5,
).map(lambda value: quoted(msgspec.msgpack.encode(value).decode("latin-1")))
_PACKED = st.one_of(calls("cmsgpack.pack", lists(VALUES)), _ENCODED, _ENCODED.map("({}):sub(1, -2)".format), BYTES)
_SMALL = words("0 1 1 2 3 9 -1 '2' 1.5 nil {}")
MSGPACK = st.one_of(
    calls("cmsgpack.pack", lists(VALUES)),
    calls("cmsgpack.unpack", _PACKED),
    calls("cmsgpack.unpack_one", _PACKED, _SMALL),
    calls("cmsgpack.unpack_limit", _PACKED, _SMALL, _SMALL),
)

_LAYOUT = words("< > ! !2 !4 x")
_FIELDS = st.one_of(
    st.tuples(words("b B h H i I l L T i1 I2 i3 I5 i7 i8 I16"), NUMBERS),
    st.tuples(words("f d"), FLOATS),
    st.tuples(words("s c c0 c3"), BYTES | words("12 nil true")),
)
_FORMATS = st.lists(_LAYOUT | _FIELDS.map(lambda field: field[0]) | words("!3 !0 i33 c9999999999 q ? Bc0"), max_size=4)


def _is_defined(layout: str) -> bool:
    """Return False if `c0` may take its length from a float: C does not define all such conversions."""
    return "c0" not in layout or not {"f", "d"} & set(layout)


_FORMAT_TEXTS = _FORMATS.map(lambda options: quoted(" ".join(options))).filter(_is_defined)


@st.composite
def _structures(draw: st.DrawFn) -> str:
    """A call of `struct.pack`, which may be unpacked again."""
    fields = draw(st.lists(_FIELDS, min_size=1, max_size=4))
    layout = quoted("".join(draw(_LAYOUT | st.just("")) + option for option, _ in fields))
    packed = f"struct.pack({layout}, {', '.join(value for _, value in fields)})"
    return packed if draw(st.booleans()) or not _is_defined(layout) else f"struct.unpack({layout}, {packed})"


STRUCT = st.one_of(
    _structures(),
    _structures(),
    calls("struct.size", _FORMAT_TEXTS),
    calls("struct.unpack", _FORMAT_TEXTS, BYTES, _SMALL),
)

_SETTERS = words(
    "encode_sparse_array encode_max_depth decode_max_depth encode_number_precision encode_keep_buffer "
    "encode_invalid_numbers decode_invalid_numbers"
)
_SETTINGS = words("true false 'on' 'off' 'null' nil 0 1 2 3 15 {} true,1,1 false,0 nil,nil,20 true,-1 1,1,1,1")
_JSON_CALLS = st.one_of(
    calls("json.encode", words("1/3 1/0 -1/0 0/0 {{{1}}} {[3]=1} {[12]=1} {a={1e15}}")),
    calls("json.decode", words("[[[1]]] 0x1F 01 -01 +1 inf -inf nan -Infinity 1e3 - -x [0,-0.5] x").map(quoted)),
)
JSON = st.builds(
    "(function(json) local set = {{json.{}({})}} return set, {} end)(cjson.new())".format,
    _SETTERS,
    _SETTINGS,
    _JSON_CALLS,
)
"""The settings are those of a new instance, because Redis keeps those of `cjson` from one script to the next."""

_JSON_PIECES = st.sampled_from(
    [
        *["[", "]", "{", "}", ",", ":", '"', '"a"', '""', r'"\"', r"\"", r"\\", r"\/", r"\n", r"\x"],
        *[r"\u00e9", r"\u0000", r"\ud83d\ude00", r"\ud83d", r"\ude00", r"\u12"],
        *["true", "false", "null", "nul", "True", "0", "-0", "12", "1.5", "1.", ".5", "-", "+", "e", "1e3", "1E+400"],
        *["0x1F", "007", "9007199254740993", "inf", "nan", " ", "\t\r\n", "\xff", "\x7f", "\x01", "\0"],
    ]
)
_DOCUMENTS = st.recursive(
    st.one_of(st.none(), st.booleans(), st.integers(), st.floats(allow_nan=False), st.text(max_size=4)),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=2), inner, max_size=3),
    max_leaves=6,
)


@st.composite
def _json_texts(draw: st.DrawFn) -> str:
    """A JSON document, compact or indented, of which a part may be replaced by arbitrary tokens."""
    text = json.dumps(draw(_DOCUMENTS), indent=draw(st.none() | st.just(1)), separators=(",", ":"))
    start, end = sorted(draw(st.integers(0, len(text))) for _ in range(2))
    damaged = text[:start] + "".join(draw(st.lists(_JSON_PIECES, max_size=4))) + text[end:]
    return quoted(draw(st.sampled_from([text, damaged])))


JSON_DATA = calls("cjson.decode", _json_texts()) | calls("cjson.encode", VALUES)

_SHOW = """
local function show(value)
  if type(value) == 'table' then
    local entries = {}
    for key, each in pairs(value) do entries[#entries + 1] = show(key) .. '=' .. show(each) end
    table.sort(entries)
    return '{' .. table.concat(entries, ',') .. '}'
  elseif type(value) == 'string' and #value > 1000 then
    return redis.sha1hex(value)
  end
  return type(value) == 'number' and string.format('%.17g', value) or type(value) .. ':' .. tostring(value)
end
local function all(...) return select('#', ...) .. show({...}) end
"""


def script_showing(expression: str) -> str:
    """Return a script that replies with an exact description of all values of an expression."""
    return f"{_SHOW}return all({expression})"
