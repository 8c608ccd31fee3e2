"""A way to store small collections as member records, which is how early releases have left them."""

from contextlib import nullcontext
from unittest.mock import patch

from kvstore.keyspace import inline_collections


def storing(*, inline: bool):
    """Return a context in which no write leaves a collection inline, unless `inline` is true."""
    return nullcontext() if inline else patch.object(inline_collections, "MEMBERS_MAX", 0)
