"""`CONFIG SET` for the settings of the whole cluster, which are stored as records."""

import re
from typing import Final

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import TOO_NEW, CommandError, wrong_arity
from kvstore.execution.notifications import normalize_flags
from kvstore.execution.spec import Outcome
from kvstore.keyspace.records import SETTING
from kvstore.resp.replies import OK
from kvstore.resp.text import INTEGER_MAX, ascii_lower
from messages.versions import MEMORY_SETTING

_UNITS: Final = {"": 1, "b": 1, "k": 10**3, "kb": 2**10, "m": 10**6, "mb": 2**20, "g": 10**9, "gb": 2**30}
_MEMORY: Final = re.compile(r"([0-9]{1,20})([kmg]?b?)")


def config_set(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """CONFIG SET name value [name value ...]: change all these settings on all nodes, or none."""
    _, _, *words = arguments
    if len(words) % 2:
        raise wrong_arity("config|set")
    pairs = zip(words[::2], words[1::2], strict=True)
    settings = {SETTING + ascii_lower(name): _parse(context, name, value) for name, value in pairs}
    return OK, [(name, content) for name, content in settings.items() if content != context.record(name)]


def _parse(context: ExecutionContext, name: str, value: str) -> str | None:
    """Return the content of a setting's record; None for its default, which needs no record."""
    failed = f"ERR CONFIG SET failed (possibly related to argument '{name}') - "
    match ascii_lower(name):
        case "notify-keyspace-events":
            if (flags := normalize_flags(value)) is None:
                raise CommandError(f"{failed}Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
            return flags or None
        case "maxmemory":
            if (found := _MEMORY.fullmatch(ascii_lower(value))) is None:
                raise CommandError(f"{failed}argument must be a memory value")
            limit = min(int(found[1]) * _UNITS[found[2]], INTEGER_MAX)
            if limit and context.usable.version < MEMORY_SETTING:
                raise CommandError(TOO_NEW.format("config|set maxmemory", context.usable.obstacle))
            return str(limit) if limit else None
        case "maxmemory-policy":
            if ascii_lower(value) != "noeviction":
                raise CommandError(f"{failed}only noeviction is supported, because no acknowledged write may be lost")
            return None
        case "slowlog-log-slower-than" | "slowlog-max-len":
            raise CommandError(f"{failed}this setting is per node: set it without settings of the whole cluster")
        case _:
            raise CommandError(f"{failed}this setting cannot be changed")
