"""A client of a sliding-window rate limiter, whose script names each request by `TIME` and `math.random()`."""

from concurrent.futures import ThreadPoolExecutor
from threading import Event, Lock

from tests.installed.checked_hashes import TIMEOUT_S

KEY = "requests:Zoë"
BURST, ALLOWED = 6, 3
"""The requests of one burst, and the number of places that the window has left for them."""

SCRIPT = """
local time, day = redis.call('TIME'), 86400
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, time[1] - day)
if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return false end
local name = time[1] .. '.' .. time[2] .. '-' .. math.random(1000000000)
redis.call('ZADD', KEYS[1], time[1], name)
redis.call('EXPIRE', KEYS[1], day)
return name
"""


class CheckedRateLimiter:
    """The client, which uses the endpoint `proxy`, loads its script once, and never retries.

    A leader of 1.0.0 or earlier gives several requests one name, so it admits too many. The model allows for that.
    """

    def __init__(self, proxy) -> None:
        self._client = proxy.connect(timeout_s=TIMEOUT_S)
        self._sha, self._names = self._client.script_load(SCRIPT), set()
        self._stops, self._turn, self._pool = Event(), Lock(), ThreadPoolExecutor(1)
        self._sender = self._pool.submit(self._send)

    def close(self) -> None:
        self._stops.set()
        self._pool.shutdown()
        self._client.close()
        self._client.connection_pool.disconnect()

    def stop_sending_and_check(self) -> None:
        self._stops.set()
        self._sender.result()
        assert set(self._client.zrange(KEY, 0, -1)) == self._names != set()

    def check_exact_limit(self) -> None:
        """Check a burst, once all nodes run this release."""
        assert self._admitted_of_burst() == ALLOWED

    def _admitted_of_burst(self) -> int:
        with self._turn, self._client.pipeline(transaction=False) as pipeline:
            limit = len(self._names) + ALLOWED
            for _ in range(BURST):
                pipeline.evalsha(self._sha, 1, KEY, limit)
            names = pipeline.execute()
            for name in names:
                assert (name is None) == (len(self._names) == limit), names
                self._names |= {name} - {None}
        return BURST - names.count(None)

    def _send(self) -> None:
        while not self._stops.wait(0.1):
            self._admitted_of_burst()
