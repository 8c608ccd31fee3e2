"""Function commands: `FUNCTION`, `FCALL` and `FCALL_RO`. A function runs like a script, with the same limits."""

from collections.abc import Iterable, Mapping
from typing import Final

import msgspec

from kvstore.commands.scripting import libraries
from kvstore.commands.scripting.libraries import Function, Library
from kvstore.commands.scripting.scripts import (
    EVAL_FLAGS,
    EVAL_KEYS,
    EVAL_RO_KEYS,
    check_numkeys,
    compile_code,
    is_read_only,
    run_code,
)
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError
from kvstore.execution.glob import matcher
from kvstore.execution.notifications import NO_EVENTS
from kvstore.execution.spec import Command, Handler, Outcome
from kvstore.keyspace.records import LIBRARY
from kvstore.lua.engine import DESCRIBE, LIBRARY_PREFIX, sha1hex
from kvstore.rdb import primitives
from messages.snapshot import Change
from protocol.resp import replies
from protocol.resp.replies import OK, Protocol
from protocol.resp.text import ascii_lower, integer
from util.work import WORK

_CODE_BYTES_PER_UNIT: Final = 20
"""Number of bytes of Lua code whose compilation counts as one unit of work."""
_PATTERN_BYTES_MAX: Final = 2 * libraries.FUNCTION_NAME_BYTES_MAX


def fcall(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FCALL function numkeys [key ...] [argument ...], and FCALL_RO."""
    content = context.record(libraries.function_record(arguments[1]))
    if content is None:
        raise CommandError("ERR Function not found")
    function, count = libraries.decode_function(content), integer(arguments[2])
    if count is None:
        raise CommandError("ERR Bad number of keys provided")
    check_numkeys(count, arguments)
    only_reads = is_read_only(arguments[0], function.flags)
    code = context.record(LIBRARY + function.library)
    assert code is not None, "a library and its functions change together"
    _compile(context, function.digest, code, is_for_function=True)
    keys, rest = arguments[3 : 3 + count], arguments[3 + count :]
    digest = LIBRARY_PREFIX + function.digest
    return run_code(
        context, digest, keys, rest, only_reads=only_reads, flags=function.flags, function=function.name
    ), ()


def function_load(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FUNCTION LOAD [REPLACE] code."""
    *options, code = arguments[2:]
    for option in options:
        if ascii_lower(option) != "replace":
            raise CommandError(f"ERR Unknown option given: {option}")
    name, old = libraries.parse_name(code), context.overlay.functions()
    if LIBRARY + name in old and not options:
        raise CommandError(f"ERR Library '{name}' already exists")
    new = libraries.without(old, [name])
    libraries.add(new, _register(context, name, code))
    return replies.bulk(name), _replace(context, old, new, [name])


def _replace(
    context: ExecutionContext, old: Mapping[str, str], new: Mapping[str, str], names: Iterable[str]
) -> list[Change]:
    """Return the changes from `old` to `new`. The named libraries lose their variables, even if their code stays."""
    changes = libraries.changes_between(old, new)
    codes = [old[LIBRARY + name] for name in names if LIBRARY + name in old]
    context.script_runner.libraries.discard(LIBRARY_PREFIX + sha1hex(code) for code in codes)
    return changes


def _compile(context: ExecutionContext, digest: str, code: str, *, is_for_function: bool = False) -> None:
    problem = compile_code(context, LIBRARY_PREFIX + digest, code, is_for_function=is_for_function)
    if problem is not None:
        raise CommandError(f"ERR Error compiling function: {problem}")


def _register(context: ExecutionContext, name: str, code: str) -> Library:
    """Run a library's code to learn which functions it registers."""
    digest = sha1hex(code)
    _compile(context, digest, code)
    WORK.units += len(code) // _CODE_BYTES_PER_UNIT
    reply = run_code(context, LIBRARY_PREFIX + digest, (), (), only_reads=True, function=DESCRIBE)
    if reply[0] == "-":
        raise CommandError(f"ERR Error registering functions: {reply[1:-2]}")
    libraries.check_limits(0, len(reply))
    functions = msgspec.json.decode(reply.partition("\r\n")[2], type=list[Function])
    if not functions:
        raise CommandError("ERR No functions registered")
    libraries.check_limits(len(functions), 0)
    return Library(name, code, [msgspec.structs.replace(each, library=name, digest=digest) for each in functions])


def function_delete(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FUNCTION DELETE library."""
    old = context.overlay.functions()
    if LIBRARY + arguments[2] not in old:
        raise CommandError("ERR Library not found")
    return OK, _replace(context, old, libraries.without(old, [arguments[2]]), [arguments[2]])


def function_flush(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FUNCTION FLUSH [ASYNC | SYNC]; both modes behave the same."""
    if _last_option(arguments, 2, "sync") not in {"async", "sync"}:
        raise CommandError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
    old = context.overlay.functions()
    return OK, _replace(context, old, {}, libraries.codes(old))


def _last_option(arguments: tuple[str, ...], position: int, default: str) -> str:
    """Return the optional last argument, which is at `position`, in lower case."""
    if len(arguments) > position + 1:
        raise CommandError(
            f"ERR unknown subcommand or wrong number of arguments for '{arguments[1]}'. Try FUNCTION HELP."
        )
    return ascii_lower(arguments[position]) if len(arguments) > position else default


def function_list(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]."""
    pattern, with_code, options = None, False, iter(arguments[2:])
    for option in options:
        if ascii_lower(option) == "withcode" and not with_code:
            with_code = True
        elif ascii_lower(option) == "libraryname" and pattern is None:
            pattern = next(options, None)
            if pattern is None:
                raise CommandError("ERR library name argument was not given")
        else:
            raise CommandError(f"ERR Unknown argument {option}")
    if pattern is not None and len(pattern) > _PATTERN_BYTES_MAX:
        raise CommandError(f"ERR pattern is too long (maximum {_PATTERN_BYTES_MAX} bytes)")
    matches = matcher("*" if pattern is None else ascii_lower(pattern))
    found = [each for each in libraries.decode_all(context.overlay.functions()) if matches(ascii_lower(each.name))]
    return replies.array([_describe_library(each, context.protocol, with_code=with_code) for each in found]), ()


def _fields(protocol: Protocol, /, **fields: str) -> str:
    return replies.named(fields, protocol)


def _describe_library(library: Library, protocol: Protocol, *, with_code: bool) -> str:
    functions = [
        _fields(
            protocol,
            name=replies.bulk(each.name),
            description=replies.bulk_or_null(each.description, protocol),
            flags=replies.unordered([replies.simple(flag) for flag in each.flags], protocol),
        )
        for each in library.functions
    ]
    return _fields(
        protocol,
        library_name=replies.bulk(library.name),
        engine=replies.bulk("LUA"),
        functions=replies.array(functions),
        **({"library_code": replies.bulk(library.code)} if with_code else {}),
    )


def function_stats(context: ExecutionContext, _: tuple[str, ...]) -> Outcome:
    """FUNCTION STATS. No function is running, because the leader executes one command at a time."""
    records, protocol = context.overlay.functions(), context.protocol
    count = len(libraries.codes(records))
    lua = _fields(
        protocol, libraries_count=replies.integer(count), functions_count=replies.integer(len(records) - count)
    )
    return _fields(protocol, running_script=replies.null(protocol), engines=_fields(protocol, LUA=lua)), ()


def function_kill(_: ExecutionContext, __: tuple[str, ...]) -> Outcome:
    """FUNCTION KILL. It is executed after the running function has ended or has been aborted at a limit."""
    raise CommandError("NOTBUSY No scripts in execution right now.")


def function_dump(context: ExecutionContext, _: tuple[str, ...]) -> Outcome:
    """FUNCTION DUMP, in Redis' format."""
    codes = libraries.codes(context.overlay.functions()).values()
    body = b"".join(bytes([primitives.FUNCTION]) + primitives.encode_string(code) for code in codes)
    return replies.bulk(primitives.seal_payload(body)), ()


def function_restore(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE]."""
    policy = _last_option(arguments, 3, "append")
    if policy not in {"flush", "append", "replace"}:
        raise CommandError("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
    return OK, _restore(context, _read_payload(arguments[2]), policy)


def _read_payload(payload: str) -> list[str]:
    """Return the code of each library in a payload of FUNCTION DUMP."""
    opened = primitives.open_payload(payload)
    if opened is None:
        raise CommandError("ERR DUMP payload version or checksum are wrong")
    source, codes, size = opened[0], list[str](), 0
    try:
        while not source.is_at_end():
            if source.byte() != primitives.FUNCTION:
                raise CommandError("ERR given type is not a function")
            codes.append(source.string())
            size += len(codes[-1]) + source.skipped_bytes
            libraries.check_limits(len(codes), size)
    except primitives.RdbError:
        raise CommandError("ERR Failed loading library payload") from None
    return codes


def _restore(context: ExecutionContext, codes: Iterable[str], policy: str) -> list[Change]:
    restored: dict[str, Library] = {}
    count = size = 0
    for code in codes:
        name = libraries.parse_name(code)
        if name in restored:
            raise CommandError(f"ERR Library '{name}' already exists")
        restored[name] = _register(context, name, code)
        count += len(restored[name].functions)
        size += sum(len(each.name) + len(each.description or "") for each in restored[name].functions)
        libraries.check_limits(count, size)
    old = context.overlay.functions()
    taken = [name for name in restored if LIBRARY + name in old]
    if taken and policy == "append":
        raise CommandError(f"ERR Library {taken[0]} already exists")
    new = {} if policy == "flush" else libraries.without(old, taken)
    for library in restored.values():
        libraries.add(new, library)
    return _replace(context, old, new, libraries.codes(old) if policy == "flush" else taken)


def _subcommand(name: str, arity: int, flags: str, summary: str, run: Handler, usage: str = "") -> Command:
    return Command(
        f"function|{name}",
        arity,
        flags,
        "7.0.0",
        summary,
        run,
        categories="write" if "write" in flags else "",
        usage=usage,
        events=NO_EVENTS if "write" in flags else None,
    )


_ADDS: Final = "write denyoom noscript"
_FUNCTION: Final = (
    _subcommand("delete", 3, "write noscript", "Delete a library and its functions", function_delete, "<library>"),
    _subcommand("dump", 2, "noscript", "Serialize all libraries", function_dump),
    _subcommand("flush", -2, "write noscript", "Delete all libraries", function_flush, "[ASYNC|SYNC]"),
    _subcommand("kill", 2, "noscript allow_busy", "Reply NOTBUSY: the time limit ends a function", function_kill),
    _subcommand("list", -2, "noscript", "Describe the libraries", function_list, "[LIBRARYNAME <pattern>] [WITHCODE]"),
    _subcommand("load", -3, _ADDS, "Add a library", function_load, "[REPLACE] <code>"),
    _subcommand("restore", -3, _ADDS, "Add serialized libraries", function_restore, "<payload> [FLUSH|APPEND|REPLACE]"),
    _subcommand("stats", 2, "noscript allow_busy", "Count the libraries and functions", function_stats),
)
FUNCTIONS: Final = (
    Command("fcall", -3, EVAL_FLAGS, "7.0.0", "Call a function", fcall, EVAL_KEYS, may_write=True),
    Command(
        "fcall_ro",
        -3,
        f"readonly {EVAL_FLAGS}",
        "7.0.0",
        "Call a read-only function",
        fcall,
        EVAL_RO_KEYS,
        may_write=True,
    ),
    Command("function", -2, "", "7.0.0", "Manage function libraries", subcommands=_FUNCTION),
)
