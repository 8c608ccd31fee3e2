"""The lines that MONITOR sends."""

from collections.abc import Sequence
from typing import Final

from kvstore.connections.diagnostics.arguments import displayed
from protocol.resp import replies

ARGUMENTS_MAX: Final = 128
ARGUMENT_BYTES_MAX: Final = 1024
"""Limits of one line. Without them, escaping a large value would stall all clients of the node."""

_ESCAPES: Final = {
    **{code: chr(code) if " " <= chr(code) <= "~" else f"\\x{code:02x}" for code in range(256)},
    **{ord(character): f"\\{letter}" for character, letter in zip('\\"\n\r\t\a\b', '\\"nrtab', strict=True)},
}


def monitor_line(arguments: Sequence[str], *, unix_s: float, db: int, address: str) -> str:
    """Encode a command in Redis' format: `1767225600.000000 [0 127.0.0.1:5000] "GET" "a"`."""
    words = displayed(arguments, count_max=ARGUMENTS_MAX, length_max=ARGUMENT_BYTES_MAX)
    quoted = " ".join(f'"{word.translate(_ESCAPES)}"' for word in words)
    return replies.simple(f"{unix_s:.6f} [{db} {address}] {quoted}")
