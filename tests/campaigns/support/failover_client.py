"""The Python clients of `tests.campaigns.client_failover`: `python failover_client.py NAME SNIPPET_FILE`.

Each line on stdin is `KEY HOST`. The client runs the snippet until it is connected to HOST, prints `ready`, and
increments a new field of the hash KEY 20 times a second. It prints `ok FIELD REPLY` or `error FIELD TEXT` for each. An
empty line ends the round, which it confirms with `done`. This file needs only the packages that the snippet imports.
"""

import asyncio
import contextlib
import inspect
import itertools
import select
import sys
import time
from pathlib import Path
from typing import Any, Final

import redis.asyncio

PAUSE_S: Final = 0.05
HEARD_WITHIN_S: Final = 6.0


class SnippetClient:
    """Blocking wrapper for the Redis client, synchronous or asyncio, that a code example of `examples/without-proxy.md`
    creates as `store`.
    """

    def __init__(self, name: str, snippet: str) -> None:
        self._loop: Final = asyncio.new_event_loop()
        self._name: Final = name
        self._snippet: Final = snippet
        self._store: Any = None
        self._subscriber: Any = None

    def _result(self, value: Any) -> Any:  # the replies of redis-py
        return self._loop.run_until_complete(value) if inspect.isawaitable(value) else value

    def connect(self, key: str) -> str:
        """Run the snippet, and return the host of the node that the new client uses."""
        names: dict[str, Any] = {}
        exec(self._snippet, names)  # from the project's own documentation
        store = self._store = _django_store(names["CACHES"]) if self._name == "django" else names["store"]
        self._result(store.exists(key))
        if self._name == "subscriber":
            self._subscriber = store.pubsub()
            self._subscriber.subscribe(key)
        if self._name.endswith("cluster"):
            return str(store.get_node_from_key(key).host)
        return str(self._result(store.info("raft"))["address"]).partition(":")[0]

    def increment(self, key: str, field: int) -> object:
        """Increment a field of the hash `key`, and return the reply.

        The client named `subscriber` also publishes a message, and raises TimeoutError if it does not receive it.
        """
        reply = self._result(self._store.hincrby(key, field, 1))
        if self._subscriber is not None:
            self._hear(key, field)
        return reply

    def _hear(self, key: str, field: int) -> None:
        """Publish until the message is heard: one that is published before a new subscription is missed."""
        self._store.publish(key, field)
        while (message := self._subscriber.get_message(timeout=HEARD_WITHIN_S)) is not None:
            if message["type"] == "subscribe":
                self._store.publish(key, field)
            elif int(message["data"]) == field:
                return
        self._subscriber.connection.disconnect()
        raise TimeoutError("no message")

    def close(self) -> None:
        """Close the connections of the current client."""
        with contextlib.suppress(redis.RedisError):
            if self._subscriber is not None:
                self._subscriber.close()
            self._result(getattr(self._store, "aclose", self._store.close)())


def _django_store(caches: dict[str, Any]) -> Any:  # Django is not installed with the project
    """Return the client behind a Django cache with these settings, after using the cache once."""
    from django.core.cache import CacheHandler  # type: ignore[import-not-found]  # noqa: PLC0415

    cache = CacheHandler(caches)["default"]
    cache.set("greeting", {"text": "hello"})
    if cache.get("greeting") != {"text": "hello"}:
        raise AssertionError("the Django cache did not return the stored value")
    return cache._cache.get_client(write=True)


def main(name: str, snippet: str) -> None:
    """Run one round per line on stdin."""
    client = SnippetClient(name, Path(snippet).read_text("utf-8"))
    while line := sys.stdin.readline().strip():
        key, host = line.split()
        while client.connect(key) != host:
            client.close()
            time.sleep(PAUSE_S)
        print("ready", flush=True)
        for field in itertools.count():
            try:
                print("ok", field, client.increment(key, field), flush=True)
            except (redis.RedisError, redis.exceptions.RedisClusterException, TimeoutError) as error:
                print("error", field, repr(error), flush=True)
            if select.select([sys.stdin], [], [], PAUSE_S)[0]:
                break
        sys.stdin.readline()
        client.close()
        print("done", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
