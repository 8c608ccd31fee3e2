"""Generated FUNCTION and FCALL commands, with every option and error."""

from hypothesis import strategies as st

from kvstore.rdb.primitives import FUNCTION, encode_string, seal_payload
from tests.kvstore.commands.strategies_libraries import words


def mostly(valid: st.SearchStrategy[str], invalid: list[str]) -> st.SearchStrategy[str]:
    return st.integers(0, 9).flatmap(lambda number: valid if number else st.sampled_from(invalid))


LIBRARY_NAMES = words("one two One")
FUNCTION_NAMES = words("f g h")
_CALLBACKS = st.sampled_from(
    [
        *("return {keys, args}", "return redis.call('incr', keys[1])", "return redis.call('get', 'a')", "error('x')"),
        *("return redis.pcall('set', 'a', 1)", "return KEYS", "left = 1", "return redis.register_function"),
        *("return cmsgpack.pack(args)", "redis.setresp(3) return true", "return 1, 2", "return early.call"),
        *("early.register_function('x', type)", "return redis.call('function', 'flush')", "return limit"),
        *("redis.call('incr', 'a') error('x')", "redis.call('incr', 'a') return redis.error_reply('NO')"),
    ]
).map("function(keys, args) {} end".format)
_FLAGS = mostly(
    st.lists(
        words("'no-writes' 'NO-WRITES' 'allow-oom' 'allow-stale' 'no-cluster' 'allow-cross-slot-keys'"), max_size=3
    )
    .map(", ".join)
    .map("{{{}}}".format),
    ["1", "{'other'}", "{{}}"],
)
_BAD_ARGUMENTS = [
    *("", "1", "1, 2, 3", "'a', 1", "{}, function() end", "'a-b', function() end", "'', function() end", "{}"),
    *("{function_name = 'a'}", "{function_name = {}}", "{callback = 1}", "{description = {}}", "{other = 1}"),
    *("{[true] = 1}", "{callback = function() end}"),
]
_STATEMENTS = mostly(
    st.builds("redis.register_function('{}', {})".format, FUNCTION_NAMES, _CALLBACKS)
    | st.builds(
        "redis.register_function{{function_name = '{}', callback = {}, flags = {}, description = {}}}".format,
        FUNCTION_NAMES,
        _CALLBACKS,
        _FLAGS,
        words("nil 'text' 5 '\\255\\0\"'"),
    ),
    [
        *(f"redis.register_function({arguments})" for arguments in _BAD_ARGUMENTS),
        *("redis.call('ping')", "math.random()", "left = 1", "redis.left = 1", "(", "redis.log(redis.LOG_DEBUG, 1)"),
    ],
)
_FIRST_LINES = mostly(
    LIBRARY_NAMES.map("#!lua name={}\n".format),
    [
        *("", "#!lua\n", "#!LUA NAME=one\n", "#!js name=one\n", "#!lua name=a name=b\n", "#!lua name=a-b\n"),
        *("#!lua name=\n", "#!lua other=1\n", '#!lua name="two"\n', '#!lua name="\n', "#!lua name=one ", "#!\n"),
    ],
)
CODES = st.builds(
    "{}local early, limit = redis, 7 {}".format,
    _FIRST_LINES,
    mostly(st.lists(_STATEMENTS, min_size=1, max_size=2).map("\n".join), [""]),
)
_PAYLOADS = mostly(
    st.lists(CODES, max_size=2).map(
        lambda codes: seal_payload(b"".join(bytes([FUNCTION]) + encode_string(code) for code in codes))
    ),
    ["", "x" * 20, seal_payload(b"\x00")],
)


def _command(start: str, *parts: st.SearchStrategy[str | None]) -> st.SearchStrategy[tuple[str, ...]]:
    return st.tuples(*parts).map(lambda drawn: (*start.split(), *(word for word in drawn if word is not None)))


def _optional(text: str) -> st.SearchStrategy[str | None]:
    return st.none() | words(text)


_CALLED = (FUNCTION_NAMES | words("F other"), mostly(st.just("1"), ["0", "-1", "3", "x"]), words("a b"), _optional("x"))
FUNCTION_COMMANDS = st.one_of(
    _command("FUNCTION LOAD", _optional("REPLACE replace other"), CODES),
    _command("FUNCTION LOAD REPLACE", CODES),
    _command("FUNCTION RESTORE", _PAYLOADS, _optional("FLUSH APPEND replace other")),
    _command("FCALL", *_CALLED),
    _command("FCALL", FUNCTION_NAMES, st.just("1"), words("a b")),
    _command("FCALL_RO", *_CALLED),
    _command("FUNCTION LIST", _optional("WITHCODE LIBRARYNAME x"), _optional("withcode libraryname o* T?o")),
    _command("FUNCTION DELETE", LIBRARY_NAMES),
    st.sampled_from(
        [
            *("FUNCTION STATS", "FUNCTION KILL", "FUNCTION FLUSH", "FUNCTION FLUSH async", "FUNCTION FLUSH SYNC"),
            *("FUNCTION FLUSH sync x", "FUNCTION RESTORE a b c", "FUNCTION other", "FUNCTION", "FLUSHALL", "FCALL f"),
            *("FUNCTION LIST LIBRARYNAME one WITHCODE", "FUNCTION FLUSH x"),
        ]
    ).map(lambda line: tuple(line.split())),
)
