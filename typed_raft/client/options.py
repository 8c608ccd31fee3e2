"""The options of redis-py that `connect` passes on. All others are refused at once, instead of at the first request."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

_CACHING: Final = ("cache", "cache_config", "cache_factory")
_REFUSED: Final = {
    **dict.fromkeys(("host", "port", "unix_socket_path", "connection_pool"), "pass the nodes as addresses"),
    **dict.fromkeys(("retry", "retry_on_error", "retry_on_timeout"), "a resent write could execute twice"),
    **dict.fromkeys(("socket_timeout", "socket_connect_timeout"), "use timeout_s and failover_timeout_s"),
    **dict.fromkeys(_CACHING, "the store has no client-side caching"),
    "single_connection_client": "call client() on the result",
    "auto_close_connection_pool": "the client owns its connections",
}


def check_options(options: dict[str, Any], *, is_tls: bool) -> None:
    """Raise TypeError for an option that cannot work with failover, and OSError for an unreadable file."""
    for name, reason in _REFUSED.items():
        if name in options and not (name in _CACHING and options[name] is None):
            raise TypeError(f"connect() does not take {name}: {reason}.")
    if not is_tls and (names := [name for name in options if name.startswith("ssl_")]):
        raise TypeError(f"connect() takes {', '.join(names)} only together with ssl=True.")
    for name in ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile"):
        if options.get(name) is not None:
            Path(options[name]).open("rb").close()  # or an unreadable file would look like an unreachable cluster


def check_connection(kind: Callable[..., object], options: dict[str, Any]) -> None:
    """Create a connection without opening it, so that redis-py rejects an unknown option or an invalid value now."""
    try:
        kind(**options)
    except TypeError as error:
        if name := str(error).partition("unexpected keyword argument ")[2]:
            raise TypeError(f"connect() got an unexpected keyword argument {name}") from None
        raise
