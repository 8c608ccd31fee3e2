"""Fencing tokens for the locks of redis-py, and a file that rejects a holder once a later one has used it.

A token is at least the cluster time in microseconds, because a plain counter would go back after a restore. Tokens keep
growing unless that time is set back by more than a minute. `typed_raft.Lock` has such tokens built in.
"""

import fcntl
from pathlib import Path

from redis.lock import Lock

SCRIPT = """
    if redis.call('get', KEYS[1]) ~= ARGV[1] then return redis.error_reply('ENDED the lock has expired') end
    local now = redis.call('time')
    local token = math.max(now[1] * 1000000 + now[2], (redis.call('get', KEYS[2]) or 0) + 1)
    redis.call('set', KEYS[2], string.format('%.0f', token), 'ex', 60)
    return token
"""


def fencing_token(lock: Lock) -> int:
    """Return a number above that of every earlier holder; raises ResponseError if the lock has expired."""
    next_token = lock.redis.register_script(SCRIPT)
    return int(next_token(keys=[lock.name, f"{lock.name}:holder"], args=[lock.local.token]))


def guarded(path: str, token: int, text: str | None = None) -> str:
    """Read the file, or write `text`; raises TimeoutError if a later holder has used the file."""
    with Path(path).open("a+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        lines = file.readlines() or ["0 \n"]
        newest, content = lines[-1].removesuffix("\n").split(" ", 1)
        if token < int(newest):
            raise TimeoutError(f"holder {token} was followed by {newest}")
        file.write(f"{token} {content if text is None else text}\n")
        return content
