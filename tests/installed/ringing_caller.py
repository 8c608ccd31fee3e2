"""A caller of the class in `counter.py` that also runs with the previous release: `ringing_caller.py NODES NAME`.

Eight threads call one object, a ninth sets timers on another and a tenth watches the first, until the working
directory has a file `stop`. Meanwhile the caller holds an ephemeral key, and watches that too. It prints a line after
every 50 calls, and at the end its totals as JSON.
"""

import json
import runpy
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import typed_raft

Counter = runpy.run_path("counter.py")["Counter"]


def repeat(call, pause_s):
    results = []
    while not Path("stop").exists():
        results.append(call())
        time.sleep(pause_s)
    return results


def add():
    if (count := counter.add()) % 50 == 0:
        print(f"{count}\n", end="", flush=True)  # one write, so that lines do not mix
    return count


def watch():
    seen = []
    for count in counter.get_count.watch():
        seen.append(count)
        if total.done() and count >= total.result():
            return seen
    return None


def watch_presence():
    return [bool(update.state) for update in typed_raft.watch(store, key, stop=ended)]


key, ended = f"alive:{sys.argv[2]}", threading.Event()
access = {"password": Path("password").read_text(), "ssl": True, "ssl_ca_certs": "tls/authority.pem"}
with typed_raft.connect(sys.argv[1], failover_timeout_s=90, **access) as store, ThreadPoolExecutor(13) as pool:
    counter, clock = Counter.open(store, sys.argv[2]), Counter.open(store, f"{sys.argv[2]}-timers")
    held = typed_raft.ephemeral(store, key, "yes")
    presence = pool.submit(watch_presence)
    adders = [pool.submit(repeat, add, 0.02) for _ in range(8)]
    timers = pool.submit(repeat, lambda: clock.ring_later(1), 0.1)
    total = pool.submit(lambda: sum(len(each.result()) for each in adders) + 1)
    watched = pool.submit(watch)
    total.result()
    counts = sorted([*(count for each in adders for count in each.result()), counter.add()])
    ended.set()
    totals = {"counts": counts, "timers": len(timers.result()), "watched": watched.result()}
    print(json.dumps(totals | {"presence": presence.result()}), flush=True)
    held.release()
