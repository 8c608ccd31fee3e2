"""The first line of a script may say what it needs: `#!lua flags=no-writes`."""

from typing import Final

from kvstore.execution.errors import Refusal

_FLAGS: Final = frozenset({"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"})


def flags_of(text: str) -> frozenset[str] | None:
    """The flags; None for a script without such a line, which may do all that its command may."""
    if not text.startswith("#!"):
        return None
    line, end, _ = text.partition("\n")
    if not end:
        raise Refusal("ERR Invalid script shebang")
    engine, *options = line.split() or [line]
    if engine != "#!lua":
        raise Refusal(f"ERR Unexpected engine in script shebang: {engine}")
    flags = frozenset[str]()
    for option in options:
        if not option.startswith("flags="):
            raise Refusal(f"ERR Unknown lua shebang option: {option}")
        for flag in option.removeprefix("flags=").split(","):
            if flag not in _FLAGS:
                raise Refusal(f"ERR Unexpected flag in script shebang: {flag}")
            flags |= {flag}
    return flags


def body_of(text: str) -> str:
    """What Lua is to read; its lines keep their numbers."""
    return text[text.index("\n") :] if text.startswith("#!") else text
