"""The recognition of an undo's transactions, each of which gets a log entry of its own.

An entry has only the last value of a key. If it were shared, `--revert` could not tell what the undo has overwritten.
"""

from typing import Final

from msgspec import UNSET

from messages.kvstore.call import Call

RECEIPT_SUFFIX: Final = ":typed-raft-undo:typed-raft-import"
"""The end of the key's name. Like the key in which a large value is built, it belongs to no replicated object."""


def has_receipt(call: Call | str) -> bool:
    """Return True for a transaction whose first command writes a receipt, or a session's request with one."""
    if isinstance(call, str) or (transaction := call.transaction) is None or not transaction.calls:
        return False
    if transaction.is_pipeline is True:
        return call.session is not UNSET and any(map(has_receipt, transaction.calls))
    first = transaction.calls[0]
    return isinstance(first, Call) and len(first.arguments) > 1 and first.arguments[1].endswith(RECEIPT_SUFFIX)
