"""The options of redis-py that `connect` passes on. All others are refused at once, instead of at the first request."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import redis
from redis.cache import CacheConfigurationInterface, CacheInterface

_CACHING: Final[dict[str, type]] = {"cache": CacheInterface, "cache_config": CacheConfigurationInterface}
_CACHING_FROM: Final = (8, 2)
"""The oldest version of redis-py whose cache is supported. That of 6.0 confuses `HGET h a` with `HGET h b`."""
_REFUSED: Final = {
    **dict.fromkeys(("host", "port", "unix_socket_path", "connection_pool"), "pass the nodes as addresses"),
    **dict.fromkeys(("retry", "retry_on_error", "retry_on_timeout"), "a resent write could execute twice"),
    **dict.fromkeys(("socket_timeout", "socket_connect_timeout"), "use timeout_s and failover_timeout_s"),
    "cache_factory": "pass cache or cache_config",
    "single_connection_client": "call client() on the result",
    "auto_close_connection_pool": "the client owns its connections",
}


def check_options(options: dict[str, Any], *, is_tls: bool) -> None:
    """Raise TypeError for an option that cannot work with failover, and OSError for an unreadable file."""
    for name, reason in _REFUSED.items():
        if name in options and not (name == "cache_factory" and options[name] is None):
            raise TypeError(f"connect() does not take {name}: {reason}.")
    if not is_tls and (names := [name for name in options if name.startswith("ssl_")]):
        raise TypeError(f"connect() takes {', '.join(names)} only together with ssl=True.")
    for name in ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile"):
        if options.get(name) is not None:
            Path(options[name]).open("rb").close()  # or an unreadable file would look like an unreachable cluster


def uses_cache(options: dict[str, Any]) -> bool:
    """Return True if the options turn client-side caching on. Raise TypeError if they do so in an invalid way."""
    given = {name: options[name] for name in _CACHING if options.get(name) is not None}
    for name, value in given.items():
        if not isinstance(value, _CACHING[name]):
            raise TypeError(f"connect() takes a {_CACHING[name].__name__} of redis.cache as {name}.")
    if given and str(options.get("protocol") or 3) != "3":
        raise TypeError("connect() takes a cache only with protocol=3.")
    if given and redis.VERSION[:2] < _CACHING_FROM:
        raise TypeError("connect() takes cache or cache_config only with redis-py 8.2 or later.")
    return bool(given)


def check_connection(kind: Callable[..., object], options: dict[str, Any]) -> None:
    """Create a connection without opening it, so that redis-py rejects an unknown option or an invalid value now."""
    try:
        kind(**options)
    except TypeError as error:
        if name := str(error).partition("unexpected keyword argument ")[2]:
            raise TypeError(f"connect() got an unexpected keyword argument {name}") from None
        raise
