"""The Lua 5.1 runtime, typed for Latin-1 strings (one character per byte)."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Protocol, TypeAlias, overload

Value: TypeAlias = str | float | bool | None

class Table(Protocol):
    """A Lua table, whose values are untyped."""

    def __getitem__(self, name: str, /) -> Any: ...

class LuaRuntime:
    """A Lua interpreter with its own heap and memory limit."""

    @overload
    def __init__(self, *, encoding: None) -> None: ...
    @overload
    def __init__(
        self,
        *,
        encoding: str,
        source_encoding: str,
        attribute_filter: Callable[[object, object, bool], str],
        register_eval: bool,
        register_builtins: bool,
        max_memory: int,
    ) -> None: ...
    def eval(self, code: str, /) -> Any: ...
    def execute(self, code: str | bytes, /, *arguments: Table) -> Value: ...
    def table_from(self, entries: Mapping[str, object] | Iterable[str], /) -> Table: ...
    def set_max_memory(self, size: int, /) -> None: ...
    def get_memory_used(self) -> int: ...
