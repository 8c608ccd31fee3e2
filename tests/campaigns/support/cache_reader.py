"""A client that reads keys through the cache of redis-py: `cache_reader.py redis-py|connect ADDRESSES KEY ...`.

For each read, it prints the monotonic time of its start, the key, the value, and the size of the cache before it.
"""

import sys
import time

import redis
from redis.cache import CacheConfig

import typed_raft

kind, addresses, *keys = sys.argv[1:]
if kind == "connect":
    store = typed_raft.connect(addresses, cache_config=CacheConfig(), failover_timeout_s=60)
else:
    host, port = addresses.split(":")
    store = redis.Redis(host, int(port), protocol=3, cache_config=CacheConfig(), socket_timeout=60)
cache = store.get_cache()
assert cache is not None
while True:
    for key in keys:
        started_at, size = time.monotonic(), cache.size
        print(started_at, key, int(store.get(key) or -1), size, flush=True)
    time.sleep(0.02)
