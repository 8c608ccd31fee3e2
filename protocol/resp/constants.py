"""The constants that nodes and clients must agree on."""

from typing import Final

REDIS_VERSION: Final = "7.2.4"
"""The Redis version reported to clients, which use it to decide which commands they may send."""

HELLO_VERSION: Final = "7.4.0"
"""The version in the reply to HELLO. redis-py refuses client-side caching with any earlier one."""

DATABASES: Final = 16

GRACE_MS: Final = 5000
"""The time that a key with grace has left, at least, after an outage (see `kvstore.store.outage_grace`)."""

DEFAULT_USER: Final = "default"
