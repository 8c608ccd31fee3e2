"""CONFIG SET: the one setting that clients may change, which is the same for all nodes."""

from kvstore.execution.context import State
from kvstore.execution.errors import Refusal, wrong_number
from kvstore.execution.notifications import EVENTS, flags_of
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import SETTING
from kvstore.resp.replies import OK
from kvstore.resp.text import folded


def config_set(state: State, arguments: tuple[str, ...]) -> Outcome:
    """CONFIG SET notify-keyspace-events flags."""
    _, _, *words = arguments
    if len(words) % 2:
        raise wrong_number("config|set")
    flags = state.record(EVENTS) or ""
    for name, value in zip(words[::2], words[1::2], strict=True):
        if SETTING + folded(name) != EVENTS:
            raise Refusal(f"ERR CONFIG SET failed (possibly related to argument '{name}') - it cannot be changed here")
        found = flags_of(value)
        if found is None:
            raise Refusal(
                f"ERR CONFIG SET failed (possibly related to argument '{name}') - "
                "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
            )
        flags = found
    return OK, [(EVENTS, flags or None)] if flags != (state.record(EVENTS) or "") else UNCHANGED
