"""JSON decoding into a class that several threads may use for the first time at once.

msgspec publishes its description of a class before it has filled it in. Another thread that decodes with that
description crashes the process. So a decoder is created either when its module is imported, or here, under a lock.
"""

import os
import threading
from typing import Any, Final

import msgspec

_lock: Final = threading.RLock()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_lock.release)


def json_decoder(annotation: object) -> msgspec.json.Decoder[Any]:
    """Return a decoder for any annotation that msgspec supports."""
    with _lock:
        return msgspec.json.Decoder(annotation)


def decode_json[T](data: bytes | str, kind: type[T]) -> T:
    """Decode one value. Raises msgspec.DecodeError."""
    value: T = json_decoder(kind).decode(data)
    return value
