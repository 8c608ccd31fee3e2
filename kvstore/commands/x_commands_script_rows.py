"""The rows of the commands on scripts."""

from typing import Final

from kvstore.commands import scripts
from kvstore.execution.spec import Command, Keys

_FLAGS: Final = "noscript stale skip_monitor no_mandatory_keys movablekeys"
_ANY: Final = (Keys("RW access update", first=2, are_counted=True),)
_READ: Final = (Keys("RO access", first=2, are_counted=True),)

_SCRIPT: Final = (
    Command("script|exists", -3, "noscript", "2.6.0", "Which of these scripts are known", scripts.exists),
    Command("script|flush", -2, "noscript", "2.6.0", "Know no scripts any more", scripts.flush, is_for_log=True),
    Command("script|load", 3, "noscript stale", "2.6.0", "Know a script by its SHA-1", scripts.load, is_for_log=True),
)

SCRIPTS: Final = (
    Command("eval", -3, _FLAGS, "2.6.0", "Run a script in Lua", scripts.evaluate, _ANY, is_for_log=True),
    Command(
        "evalsha", -3, _FLAGS, "2.6.0", "Run a script that is known", scripts.evaluate_known, _ANY, is_for_log=True
    ),
    Command(
        "eval_ro",
        -3,
        f"readonly {_FLAGS}",
        "7.0.0",
        "EVAL, which only reads",
        scripts.evaluate,
        _READ,
        is_for_log=True,
    ),
    Command(
        "evalsha_ro",
        -3,
        f"readonly {_FLAGS}",
        "7.0.0",
        "EVALSHA, which only reads",
        scripts.evaluate_known,
        _READ,
        is_for_log=True,
    ),
    Command("script", -2, "", "2.6.0", "What concerns scripts that are known", subcommands=_SCRIPT),
)
