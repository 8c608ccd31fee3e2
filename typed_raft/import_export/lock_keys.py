"""Recognition of the keys of a `typed_raft.Lock` in an archive or a backup (see `typed_raft.client.lock_scripts`).

They describe running processes. Writing an old lease back could give the lock to two holders, so an undo skips them.
"""

import re
from typing import Final

from server.backup.export import Export

_KEY: Final = re.compile(r"(.+):(?:queue|owner|token|last-token|(?:lease|wake):[0-9a-f]{32})", re.DOTALL)
_CONTENDER: Final = re.compile(r"[0-9a-f]{32}")
_LEASE: Final = re.compile(r"\d+( |$)|left$")
_LAST_TOKEN: Final = re.compile(r"typed-raft \d+")


def is_lock_key(export: Export, db: int, key: str) -> bool:
    """Return True if a key has the name of a lock's key, and the export has a lease or a last token of that lock."""
    if (found := _KEY.fullmatch(key)) is None:
        return False
    last_tokens, leases = (export.strings(db, f"{found[1]}:{kind}") for kind in ("last-token", "lease:"))
    return any(not rest and _LAST_TOKEN.fullmatch(value) for rest, value in last_tokens) or any(
        _CONTENDER.fullmatch(rest) and _LEASE.match(value) for rest, value in leases
    )
