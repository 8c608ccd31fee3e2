"""A process that writes a file under the lock of examples/fencing.py, and sometimes sleeps past the lock's expiry.

    python -m tests.server.lock_holder PORT PATH SEED {numbered,blind}

Each line of the file is `HOLDER ROUNDS`: the fencing token of its writer, and how often the file was written by then.
A blind one writes whatever the file says.
"""

import sys
import time
from pathlib import Path
from random import Random

import redis

from examples import fencing

LASTS_S = 0.1
TOO_LONG = 0.1


def blindly(path: str, number: int, text: str | None = None) -> str:
    """Write without checking the fencing token, as the manual warns not to."""
    with Path(path).open("a+") as file:
        file.seek(0)
        *_, last = "0 \n", *file
        if text is not None:
            file.write(f"{number} {text}\n")
        return last[:-1].split(" ", 1)[1]


def main(port: int, path: str, seed: str, how: str) -> None:
    """Run until killed."""
    store, random = redis.Redis(port=port, decode_responses=True, retry=None, socket_timeout=6), Random(seed)
    guarded = fencing.guarded if how == "numbered" else blindly
    while True:
        lock = store.lock("file", timeout=LASTS_S, sleep=0.002)
        try:
            with lock:
                number = fencing.fencing_token(lock)
                rounds = int(guarded(path, number) or 0)
                if random.random() < TOO_LONG:
                    time.sleep(LASTS_S * random.uniform(0.5, 2))
                guarded(path, number, str(rounds + 1))
        except TimeoutError, redis.RedisError:
            pass  # the lock has run out, or a node is gone


if __name__ == "__main__":
    main(int(sys.argv[1]), *sys.argv[2:])
