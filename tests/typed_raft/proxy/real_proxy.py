"""Clients of a proxy process and of its HTTP endpoint."""

import time
import urllib.error
import urllib.request

import redis

HANG_S = 120


def client_of(proxy, **options) -> redis.Redis:
    """Return a client that would report any hiccup, instead of hiding it by a retry."""
    return redis.Redis(proxy.host, proxy.port, retry=None, socket_timeout=HANG_S, **options)


def wait_until(condition) -> None:
    deadline = time.monotonic() + HANG_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def get(port: int, path: str, **headers) -> tuple[int, str]:
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", headers=headers)
    try:
        with urllib.request.urlopen(request, timeout=HANG_S) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()
