"""A huey whose scheduler loses no job when it stops.

pip install huey redis
huey_consumer huey_config.huey

A job that becomes due no longer sends `SIGNAL_ENQUEUED`. Results expire after a day. To keep the results and
revocations of an existing `RedisHuey`, inherit from `RedisStorage`, where unread results stay for ever.
"""

from contextlib import suppress
from datetime import datetime
from time import monotonic

from huey import Huey
from huey.storage import RedisExpireStorage

MOVE = "if redis.call('zrem', KEYS[1], ARGV[1]) == 1 then redis.call('lpush', KEYS[2], ARGV[2]) end"


def renewed(job: bytes) -> bytes:
    """Return the job with its relative expiry counted from now."""
    with suppress(Exception):  # the worker reports a job that it cannot read
        task = huey.deserialize_task(job)
        task.resolve_expires(huey.utc)
        return huey.serialize_task(task)
    return job


class Storage(RedisExpireStorage):
    """A storage that moves each due job to the queue in one step."""

    def read_schedule(self, now: datetime) -> list[bytes]:
        """Move the due jobs, and leave none for huey to move."""
        key, end = self.schedule_key, monotonic() + 5  # then periodic tasks get their turn
        while monotonic() < end and (due := self.conn.zrangebyscore(key, "-inf", self.convert_ts(now), 0, 4)):
            for job in due:
                self.conn.eval(MOVE, 2, key, self.queue_key, job, renewed(job))
        return []


huey = Huey("app", storage_class=Storage, url="redis://127.0.0.1:6379/0?socket_timeout=160")
