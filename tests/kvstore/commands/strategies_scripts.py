"""Hypothesis strategies for Lua scripts that call commands, convert replies, fail, and return values of each type."""

from hypothesis import strategies as st

from tests.kvstore.commands.comparing import DRAWN, IN_PAIRS, OF_CHANCE, OF_THE_NODE, OF_TIME, UNORDERED
from tests.kvstore.commands.reference import VERSION
from tests.kvstore.commands.strategies import DATA, ENDS, KEYS, TEXTS, call
from tests.kvstore.commands.strategies_collections import COLLECTIONS, MEMBERS

INCOMPARABLE = {*OF_CHANCE, *OF_THE_NODE, *OF_TIME, *UNORDERED, *IN_PAIRS, *DRAWN, "FLUSHALL", "FLUSHDB"}
NAMES = ("one", "two", "three")
FRACTION, DOUBLE = ("0.1", "@") if VERSION >= (7, 2) else ("0.5", "2.5")
"""Redis 7.0 prints doubles with 17 digits, so it gets only those that are exact."""


def quoted(text: str) -> str:
    """Return arbitrary bytes as a Lua string literal."""
    return (
        '"'
        + "".join(f"\\{ord(letter):03}" if letter in '"\\' or not " " <= letter <= "~" else letter for letter in text)
        + '"'
    )


def called(how: str, words: tuple[str, ...]) -> str:
    return f"redis.{how}({', '.join(map(quoted, words))})"


BEFORE = st.one_of(call("SET", KEYS, TEXTS), call("HSET", KEYS, MEMBERS, TEXTS), call("SADD", KEYS, MEMBERS))
"""Commands that create data before a script runs."""

CALLS = st.tuples(
    st.sampled_from(["call", "pcall", "pcall"]),
    st.one_of(DATA, ENDS, COLLECTIONS).filter(lambda words: words[0].upper() not in INCOMPARABLE),
).map(lambda parts: called(*parts))
ODD_CALLS = st.sampled_from(
    [
        *("redis.call()", "redis.pcall()", "redis.call('nothing')", "redis.pcall('get')", "redis.call('get', {})"),
        *("redis.call('multi')", "redis.pcall('eval', 'return 1', 0)", "redis.call('ping')", "redis.call('echo', 1.5)"),
        *(f"redis.call('set', KEYS[1], {FRACTION})", "redis.call('set', KEYS[1], 3)", "redis.pcall('object', 'x')"),
    ]
)
WORDS = st.sampled_from([*NAMES, "nil", "true", "false", "KEYS[1]", "ARGV[1]", "ARGV[2]", "ARGV[9]", "#KEYS", "#ARGV"])
NUMBERS = st.sampled_from(["0", "1", "-1", "2.5", "-0.5", "7", "1e15", "1e300", "2 ^ 53", "-2 ^ 63", "0 / 0", "1 / 0"])
PLAIN = st.one_of(WORDS, NUMBERS, TEXTS.map(quoted), KEYS.map(quoted), CALLS, CALLS, ODD_CALLS)

FORMS = st.sampled_from(
    [
        *("tostring(@)", "type(@)", "tonumber(@)", "not @", "#@", "-@", "(@).err", "(@).ok", "(@)[1]"),
        *("cjson.encode(@)", "cjson.decode(@)", "cjson.decode(cjson.encode(@))", "redis.error_reply(@)"),
        *("redis.status_reply(@)", "redis.sha1hex(@)", "string.format('%q', @)", "('x'):rep(2) .. @", "math.floor(@)"),
        *("pcall(function() return @ end)", "string.upper(@)", "string.len(@)", "unpack(@)", "bit.band(@, 255)"),
        *("bit.tohex(@)", "select('#', @)", "string.reverse(@)", "table.concat(@)", "string.byte(@)"),
        *("@ .. @", "@ + @", "@ == @", "@ < @", "@ and @", "@ or @", "@ % @", "string.find(@, @)", "math.max(@, @)"),
        *("string.gsub(@, '%w', @)", "string.sub(@, @)", "bit.bxor(@, @)", "{@}", "{@, @}", "{@, @, @}"),
        *("{ok = @}", "{err = @}", f"{{double = {DOUBLE}}}", "{map = {a = @}}", "{set = {a = @}}", "{big_number = @}"),
    ]
)
"""Expressions, with `@` in the place of any other."""

STATEMENTS = st.sampled_from(
    [
        *("one = @", "two = @", "three = @", "if @ then one = 1 else two = 2 end", "for at = 1, 3 do one = @ end"),
        *("error(tostring(@))", "error(redis.error_reply(tostring(@)))", "one, two = pcall(function() return @ end)"),
        *("one, two = pcall(function() error(tostring(@)) end)", "redis.setresp(3)", "redis.setresp(2)", "three = @"),
        *("other = 1", "one = other", "string.rep = nil", "one.two = @"),
    ]
)

WRITES = BEFORE.map(lambda words: called("call", words))
ENDINGS = st.sampled_from(
    [*["return @"] * 4, "return redis.error_reply('NO')", "error('no')", "redis.call('incrby', KEYS[1], 'x')"]
)


@st.composite
def scripts(draw: st.DrawFn) -> str:
    """Generate a few statements, and a return value or a failure."""

    def filled(form: str, depth: int) -> str:
        first, *rest = form.split("@")
        return first + "".join(value(depth - 1) + each for each in rest)

    def value(depth: int) -> str:
        return filled(draw(FORMS), depth) if depth and draw(st.booleans()) else draw(PLAIN)

    statements = [draw(WRITES | CALLS | STATEMENTS) for _ in range(draw(st.integers(0, 5)))]
    lines = [line if line.startswith("redis.") else filled(line, 3) for line in statements]
    return "\n".join(["local one, two, three", *lines, filled(draw(ENDINGS), 4)])
