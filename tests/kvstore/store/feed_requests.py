"""Requests for the change feed, and decoding of its replies."""

from messages.kvstore.store import ReadChanges
from tests.protocol.resp.decoding import decode_all


def feed_request(**more) -> ReadChanges:
    asked = {"connection": 1, "number": 5, "db": 0, "protocol": 2, "since": 0, "prefix": "", "waits": False}
    return ReadChanges(**{**asked, **more})


def read(answer: str) -> object:
    return decode_all(answer)[0]
