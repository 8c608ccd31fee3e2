"""Typical uses of redis-py, with every reply checked; run as `python redis_py_check.py PORT`.

The script runs in an environment that has only redis-py, in any version, so it imports nothing from this project.
"""

import asyncio
import sys

import redis
import redis.asyncio


def expect(found: object, wanted: object) -> None:
    """Exit with an error unless the two values are equal."""
    if found != wanted:
        raise SystemExit(f"Error: {found!r} instead of {wanted!r}")


def use(port: int, protocol: int) -> None:
    """Check common commands, transactions and pipelines with the synchronous client."""
    store = redis.Redis(port=port, protocol=protocol, decode_responses=True, db=protocol)
    store.flushdb()
    expect(store.set("greeting", "hello", ex=100, nx=True), True)
    expect(store.set("greeting", "hi", nx=True), None)
    expect(store.get("greeting"), "hello")
    expect(0 < store.ttl("greeting") <= 100, True)
    expect(store.mset({"a": "1", "b": "é"}), True)
    expect(store.mget("a", "b", "c"), ["1", "é", None])
    expect(sorted(store.scan_iter(count=1)), ["a", "b", "greeting"])
    expect(store.incr("a", 41), 42)
    expect(store.incrbyfloat("a", 0.5), 42.5)
    with store.pipeline() as transaction:
        transaction.watch("a")  # type: ignore[no-untyped-call]  # redis-py's
        transaction.multi()
        transaction.set("a", "5")
        transaction.incr("a")
        transaction.get("nothing")
        expect(transaction.execute(), [True, 6, None])
        transaction.watch("a")  # type: ignore[no-untyped-call]  # redis-py's
        store.set("a", "changed")
        transaction.multi()
        transaction.set("a", "7")
        try:
            transaction.execute()
        except redis.WatchError:
            pass
        else:
            raise SystemExit("Error: a changed key was not noticed")
    with store.pipeline(transaction=False) as many:
        many.get("a")
        many.exists("a", "b")
        expect(many.execute(), ["changed", 2])
    expect(store.info()["redis_mode"], "standalone")
    expect(store.delete("a", "b", "greeting", "nothing"), 3)
    expect(store.dbsize(), 0)
    store.close()


async def use_asyncio(port: int, protocol: int) -> None:
    """Check concurrent commands and a transaction with the asyncio client."""
    async with redis.asyncio.Redis(port=port, protocol=protocol, db=protocol) as store:
        await store.flushdb()
        expect(await asyncio.gather(*(store.incr("sum") for _ in range(20))) and await store.get("sum"), b"20")
        async with store.pipeline(transaction=True) as transaction:
            transaction.set("a", "1")
            transaction.getdel("a")
            expect(await transaction.execute(), [True, b"1"])
        expect(await store.pexpire("sum", 60_000), True)
        expect([key async for key in store.scan_iter()], [b"sum"])
        await store.flushdb()


def main() -> None:
    """Run both checks with RESP2 and with RESP3."""
    port = int(sys.argv[1])
    for protocol in (2, 3):
        use(port, protocol)
        asyncio.run(use_asyncio(port, protocol))
    print(f"{redis.__version__}, sync and asyncio, RESP2 and RESP3")


if __name__ == "__main__":
    main()
