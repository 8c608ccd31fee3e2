"""The log line that says who ran an administrative command, and with what outcome.

The outcome is `OK`, an error's first word, `REFUSED`, `FAILED`, `REDIRECTED` (to the leader), or `UNKNOWN` if the
client left before its reply. A change of membership or a `SYNC` is logged as `STARTED`, and again with its result. A
retry gets a line of its own.

Of the commands in a script, only a flush that deletes something is logged, with the mark `(script)`; a failover can
lose that line. Its address is `unknown` if the client has already left.
"""

import json
import re
from collections.abc import Sequence
from typing import Final

from util.log_message import LogMessage

WORDS_MAX: Final = 32
WORD_CHARACTERS_MAX: Final = 128

_PLAIN: Final = re.compile(r"[\w@+*~&%|().-]+", re.ASCII)


def admin_line(user: str, client: str, command: Sequence[str], outcome: str) -> LogMessage:
    """Return the line. The caller has redacted `command`; `client` and `outcome` must hold no text from a client."""
    words = [*map(quoted, command[:WORDS_MAX]), *(["..."] if len(command) > WORDS_MAX else [])]
    shown = " ".join(words)
    text = f"User {quoted(user)} at {client} ran {shown}: {outcome}."
    name = user[:WORD_CHARACTERS_MAX]
    return LogMessage("info", "admin.command", text, user=name, client=client, command=shown, outcome=outcome)


def quoted(word: str) -> str:
    """Shorten a word, and quote it in ASCII unless it is plain, so that it cannot pass for another part of the line."""
    word = word if len(word) <= WORD_CHARACTERS_MAX else f"{word[:WORD_CHARACTERS_MAX]}..."
    return word if _PLAIN.fullmatch(word) else json.dumps(word)
