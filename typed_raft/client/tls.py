"""The TLS context for redis-py's `ssl_*` options.

redis-py's own context is stricter than the nodes', and trusts the system's CAs besides the one that the user has named.
"""

import os
import ssl
from collections.abc import Hashable, Mapping
from functools import partial
from typing import Any, Final
from weakref import WeakValueDictionary

import redis

from typed_raft.driver.client_tls import ClientTls, stamp_of
from util.tls_context import client_context

_FILES: Final = ("ssl_ca_certs", "ssl_ca_path", "ssl_certfile", "ssl_keyfile")

_IN_USE: Final = WeakValueDictionary[Hashable, ssl.SSLContext]()
"""The contexts of this process's clients, by all that they were built from."""


def tls_of(options: Mapping[str, Any]) -> ClientTls:
    """Return the TLS settings among the options of `connect`. Raises OSError for a file that cannot be loaded."""
    given = {name: value for name, value in options.items() if name.startswith("ssl_")}
    return ClientTls(partial(_shared_context, given), map(given.get, _FILES))


def _shared_context(options: Mapping[str, Any]) -> ssl.SSLContext:
    """Share a context with other clients, as redis-py does: loading the system's CAs takes over 10 ms."""
    system = ssl.get_default_verify_paths()
    files = filter(None, (*map(options.get, _FILES), system.cafile, system.capath))
    settings = ((name, value if isinstance(value, Hashable) else repr(value)) for name, value in options.items())
    key = frozenset(settings), os.environ.get("SSLKEYLOGFILE"), *map(stamp_of, files)
    return _IN_USE.get(key) or _IN_USE.setdefault(key, _context(options))


def _context(options: Mapping[str, Any]) -> ssl.SSLContext:
    get = options.get
    context = client_context(get("ssl_ca_certs"), ca_path=get("ssl_ca_path"), ca_data=get("ssl_ca_data"))
    mode = _verify_mode(get("ssl_cert_reqs", "required"))
    context.check_hostname = mode != ssl.CERT_NONE and get("ssl_check_hostname", True)
    context.verify_mode = mode
    for flag in get("ssl_include_verify_flags") or ():
        context.verify_flags |= flag
    for flag in get("ssl_exclude_verify_flags") or ():
        context.verify_flags &= ~flag
    if get("ssl_certfile") or get("ssl_keyfile"):
        context.load_cert_chain(get("ssl_certfile", ""), get("ssl_keyfile"), get("ssl_password"))
    if (version := get("ssl_min_version")) is not None:
        context.minimum_version = version
    if ciphers := get("ssl_ciphers"):
        context.set_ciphers(ciphers)
    return context


def _verify_mode(given: object) -> ssl.VerifyMode:
    for mode in ssl.VerifyMode:
        if ("none" if given is None else given) in {mode, mode.name.removeprefix("CERT_").lower()}:
            return mode
    raise redis.RedisError(f"ssl_cert_reqs must be 'none', 'optional' or 'required', not {given!r}.")
