"""Small applications of real libraries. Each takes a scale, which multiplies the size of its batches and values."""

from typing import Final

_PYTHON: Final = """
import os, sys
URL, SCALE = f"redis://127.0.0.1:{os.environ['PORT']}", int(sys.argv[1])
"""
_DJANGO: Final = """
from django.conf import settings
backend = "django.core.cache.backends.redis.RedisCache"
settings.configure(SECRET_KEY="secret", CACHES={"default": {"BACKEND": backend, "LOCATION": URL}})
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache

row = {"name": "Zoë", "text": "a sentence. " * 20 * SCALE}
for user in range(10):
    session = SessionStore()
    session["cart"] = list(range(10 * SCALE))
    session.create()
    keys = [f"row:{user}:{number}" for number in range(20 * SCALE)]
    for view in range(5):
        session = SessionStore(session.session_key)
        assert session["cart"]
        cache.get_or_set(f"page:{user}", "<p>a paragraph</p>\\r\\n" * 500 * SCALE)
        if not cache.get_many(keys):
            cache.set_many(dict.fromkeys(keys, row))
    session["cart"] = []
    session.save()
    cache.add("orders", 0)
    cache.incr("orders")
    cache.delete_many(keys[::2])
"""
_CELERY: Final = """
from celery import Celery, group
from celery.contrib.testing.worker import start_worker

app = Celery(broker=URL, backend=URL)

@app.task
def length(text):
    return len(text)

results = group(length.s("x" * 200 * SCALE) for _ in range(10 * SCALE)).delay()
with start_worker(app, perform_ping_check=False):
    assert results.get() == [200 * SCALE] * 10 * SCALE
"""
_RQ: Final = """
import redis, rq

queue = rq.Queue(connection=redis.from_url(URL))
jobs = queue.enqueue_many([queue.prepare_data("builtins.len", ["x" * 200 * SCALE])] * 5 * SCALE)
jobs += [queue.enqueue("builtins.len", "x" * 200 * SCALE) for _ in range(5)]
rq.SimpleWorker([queue]).work(burst=True, logging_level="ERROR")
assert jobs[-1].return_value() == 200 * SCALE
"""
_LIMITS: Final = """
from limits import parse, storage, strategies

store, limit = storage.storage_from_string(URL), parse(f"{10 * SCALE}/hour")
for name, strategy in strategies.STRATEGIES.items():
    for request in range(100):
        strategy(store).hit(limit, name, str(request % 5), cost=SCALE)
"""
_BULLMQ: Final = """
import { Queue, Worker } from "bullmq";

const connection = { host: "127.0.0.1", port: +process.env.PORT }, scale = +process.argv[2];
const queue = new Queue("jobs", { connection }), data = { text: "x".repeat(200 * scale) };
await queue.addBulk(Array(20 * scale).fill({ name: "work", data }));
for (let added = 0; added < 20; added++) await queue.add("work", data);
const worker = new Worker("jobs", async (job) => job.data.text.length, { connection, concurrency: 2 * scale });
let left = 20 * scale + 20;
await new Promise((resolve) => worker.on("completed", () => --left || resolve()));
await queue.getCompleted();
await worker.close();
await queue.close();
"""

APPLICATIONS: Final = {
    "Django": ("venv/bin/python", "program.py", _PYTHON + _DJANGO),
    "Celery": ("venv/bin/python", "program.py", _PYTHON + _CELERY),
    "RQ": ("venv/bin/python", "program.py", _PYTHON + _RQ),
    "BullMQ": ("node", "program.mjs", _BULLMQ),
    "limits": ("venv/bin/python", "program.py", _PYTHON + _LIMITS),
}
"""The interpreter, the file name and the source, by library."""
