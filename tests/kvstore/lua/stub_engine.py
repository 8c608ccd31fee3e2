"""A Lua engine whose scripts call stub commands."""

from kvstore.lua.engine import Engine, ScriptResult, sha1hex
from protocol.resp.replies import Protocol

ENGINE = Engine("7.2.4")


def stub_command(protocol: Protocol, arguments: tuple[str, ...]) -> str:
    """A command handler that does nothing, except that `long` returns a long reply."""
    if arguments[0] == "long":
        return f"$1000000\r\n{int(arguments[1]):01000000}\r\n"
    return "*2\r\n+OK\r\n$-1\r\n" if arguments[0] == "two" else "-ERR no\r\n"


def run(
    script: str,
    *arguments: str,
    full_memory: bool = False,
    execute_command=stub_command,
    engine: Engine = ENGINE,
    **limits,
) -> ScriptResult:
    digest = sha1hex(script)
    assert engine.compile(digest, script) is None
    return engine.run(
        digest, (), arguments, execute_command=execute_command, protocol=2, seed=1, full_memory=full_memory, **limits
    )
