"""An object as its callers see it: each call and each read of a field is one request, to a cluster or to memory."""

import inspect
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, ItemsView, Iterator, Mapping, ValuesView
from typing import Any, Final, Never, Protocol, cast

from kvstore.keyspace.scan_cursor import scan_position
from kvstore.objects import KEY_PREFIX, MAP_SEPARATOR, RELOADING, Found, MethodCall, MethodResult, Read, Reader
from typed_raft.objects.errors import ObjectError, decode_error
from typed_raft.objects.map import Map
from typed_raft.objects.schema import Schema

_RELOAD_PAUSE_S: Final = 0.1
"""Seconds between attempts of a call while the leader imports its classes again, which the node limits."""


class Client(Protocol):
    """A client of `typed_raft.connect` or `typed_raft.asyncio.connect`, or any other redis-py client."""

    def execute_command(self, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401  # as in redis-py
        """Send a command, and return its reply or an awaitable of it."""


class Handle(ABC):
    """The access to an object from outside its methods."""

    def __init__(self, cls: type, schema: Schema) -> None:
        self._class: Final = cls
        self._schema: Final = schema

    def call(self, name: str, arguments: tuple[object, ...], keywords: Mapping[str, object]) -> object:
        """Call a method, and return its result or raise its exception."""
        method = self._schema.methods[name]
        return method.result.decode(self._send(name, method.encode_arguments(arguments, keywords)))

    async def call_async(self, name: str, arguments: tuple[object, ...], keywords: Mapping[str, object]) -> object:
        """Call a method without blocking the event loop."""
        return self.call(name, arguments, keywords)

    @abstractmethod
    def _send(self, name: str, arguments: bytes) -> bytes:
        """Execute a call, and return the JSON of its result."""

    def get(self, name: str) -> object:
        """Return a copy of a plain field's value, or a read-only view of a Map."""
        return self.call(name, (), {}) if self._schema.fields[name].keys is None else _MapView(self, name)

    def set(self, name: str, _value: object = None) -> Never:
        """Refuse a change."""
        raise ObjectError(f"{self._class.__name__}.{name} can only be changed inside a method with @command.")


class RemoteHandle(Handle):
    """An object in a cluster."""

    def __init__(self, cls: type, schema: Schema, store: Client, name: str) -> None:
        super().__init__(cls, schema)
        if not callable(getattr(store, "execute_command", None)) or hasattr(store, "command_stack"):
            raise TypeError(
                f"{cls.__name__}.open needs a client from typed_raft.connect(), not {type(store).__name__}."
            )
        if not isinstance(cast("object", name), str) or not name or MAP_SEPARATOR in name:
            raise ValueError(f"The name of an object must be a non-empty string without {MAP_SEPARATOR!r}: {name!r}.")
        self._store: Final = store
        self._key: Final = f"{KEY_PREFIX}{cls.__name__}:{name}".encode()
        self._is_async: Final = inspect.iscoroutinefunction(store.execute_command)

    def _execute(self, name: str, arguments: bytes) -> Any:  # noqa: ANN401  # a reply or an awaitable
        command = "OCALL_RO" if self._schema.methods[name].is_query else "OCALL"
        return self._store.execute_command(command, self._key, name.encode(), arguments, NEVER_DECODE=True)

    def _send(self, name: str, arguments: bytes) -> bytes:
        if self._is_async:
            raise TypeError(
                f"{self._class.__name__}.{name} would block: with an asyncio client, write 'await obj.method.aio(...)',"
                " and read fields in a query."
            )
        try:
            return cast("bytes", self._execute_when_loaded(name, arguments))
        except Exception as error:
            if (translated := decode_error(str(error), self._class.__module__)) is None:
                raise
        raise translated

    def _execute_when_loaded(self, name: str, arguments: bytes) -> Any:  # noqa: ANN401  # a reply
        while True:
            try:
                return self._execute(name, arguments)
            except Exception as error:
                if not str(error).startswith(RELOADING):
                    raise
            time.sleep(_RELOAD_PAUSE_S)

    async def _execute_when_loaded_async(self, name: str, arguments: bytes) -> Any:  # noqa: ANN401  # a reply
        import asyncio  # noqa: PLC0415  # slow to import, and a node's worker does not need it

        while True:
            try:
                return await self._execute(name, arguments)
            except Exception as error:
                if not str(error).startswith(RELOADING):
                    raise
            await asyncio.sleep(_RELOAD_PAUSE_S)

    async def call_async(self, name: str, arguments: tuple[object, ...], keywords: Mapping[str, object]) -> object:
        """Call a method through an asyncio client, or through a blocking one on another thread."""
        if not self._is_async:
            import asyncio  # noqa: PLC0415  # slow to import, and a node's worker does not need it

            return await asyncio.to_thread(self.call, name, arguments, keywords)
        method = self._schema.methods[name]
        encoded = method.encode_arguments(arguments, keywords)
        try:
            reply = await self._execute_when_loaded_async(name, encoded)
        except Exception as error:
            if (translated := decode_error(str(error), self._class.__module__)) is None:
                raise
        else:
            return method.result.decode(reply)
        raise translated


class LocalHandle(Handle):
    """An object in memory. Its values pass through JSON as in a cluster."""

    def __init__(
        self, cls: type, schema: Schema, execute: Callable[[MethodCall, Reader, Mapping[str, Found]], MethodResult]
    ) -> None:
        super().__init__(cls, schema)
        self._execute: Final = execute
        self._hashes: Final[dict[str, dict[str, str]]] = {}
        self._lock: Final = threading.RLock()

    def _send(self, name: str, arguments: bytes) -> bytes:
        call = MethodCall("", name.encode().decode("latin-1"), arguments.decode("latin-1"), is_read_only=False)
        with self._lock:
            result = self._execute(call, self._read, {})
            for write in result.writes:
                entries = self._hashes.setdefault(write.field, {})
                if write.is_cleared:
                    entries.clear()
                for entry, value in write.entries.items():
                    if value is None:
                        del entries[entry]
                    else:
                        entries[entry] = value
        reply = result.reply.encode("latin-1")
        if result.is_error:
            raise decode_error(reply.decode(), self._class.__module__) or ObjectError(reply.decode())
        return reply

    def _read(self, read: Read) -> Found:
        entries = self._hashes.get(read.field, {})
        names = read.names if read.cursor is None else sorted(entries, key=scan_position)  # no test relies on an order
        return Found(len(entries), {name: entries.get(name) for name in names})


class _MapView(Map[object, object]):
    """A Map outside the object's methods. Each operation is one query, and returns copies."""

    def __init__(self, handle: Handle, field: str) -> None:
        self._handle: Final = handle
        self._field: Final = field

    def _query(self, name: str, *arguments: object) -> Any:  # noqa: ANN401  # see `schema._map_queries`
        return self._handle.call(f"{self._field}.{name}", arguments, {})

    def __getitem__(self, key: object) -> object:
        for value in self._query("get", key):
            return value
        raise KeyError(key)

    def __len__(self) -> int:
        return int(self._query("len"))

    def __iter__(self) -> Iterator[object]:
        return iter(self._query("keys"))

    def items(self) -> ItemsView[object, object]:
        """Return all entries as of one moment."""
        return dict(self._query("items")).items()

    def values(self) -> ValuesView[object]:
        """Return all values as of one moment."""
        return dict(self._query("items")).values()

    def __setitem__(self, key: object, value: object) -> None:
        self._handle.set(self._field)

    def __delitem__(self, key: object) -> None:
        self._handle.set(self._field)

    def __repr__(self) -> str:
        return f"<Map {self._field}>"
