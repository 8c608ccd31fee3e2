"""Decoding of replies, as a client library does it."""

import hiredis


def decode_all(data: bytes | str) -> list:
    """Return all complete replies in `data`, with Latin-1 strings."""
    reader = hiredis.Reader(encoding="latin-1", notEnoughData=...)
    reader.feed(data.encode("latin-1") if isinstance(data, str) else data)
    return list(iter(reader.gets, ...))
