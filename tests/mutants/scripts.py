"""Bugs of scripts: what is left of one that fails, who knows it, and what it is told."""

from typing import Final

from tests.mutants.mutant import Mutant

_SCRIPTS: Final = "kvstore/commands/scripting/scripts.py"
_KNOWN: Final = "kvstore/commands/scripting/script_cache.py"
_STATE: Final = "kvstore/execution/overlay.py"

SCRIPTS: Final = (
    Mutant(
        name="failed-script-keeps-its-writes",
        file=_SCRIPTS,
        right='        succeeded = reply[0] != "-"\n',
        wrong="        succeeded = True\n",
        bug="What a script has written before it failed stays, as in Redis.",
        shows="A client reads a text that was written in vain.",
    ),
    Mutant(
        name="only-the-last-write-is-taken-back",
        file=_STATE,
        right="        while len(self._undo_log) > count:\n",
        wrong="        if len(self._undo_log) > count:\n",
        bug="Of what a failed script has written, only the last change is taken back.",
        shows="Two keys were written in vain, and one of them still says so.",
    ),
    Mutant(
        name="script-is-many-requests",
        file="kvstore/executor.py",
        right="""\
        if call.db != context.db or call.protocol != context.protocol:
            context.use(call.db, call.protocol)
        try:
            command = find(call.arguments)
""",
        wrong="""\
        context.begin()
        if call.db != context.db or call.protocol != context.protocol:
            context.use(call.db, call.protocol)
        try:
            command = find(call.arguments)
""",
        bug="Each command that a script calls begins a request of its own, so nothing before it can be taken back.",
        shows="A script fails, and all that it has written but for the last stays.",
    ),
    Mutant(
        name="script-is-run-twice",
        file=_SCRIPTS,
        right="""\
        if found.stopped == "memory":
            context.overlay.rollback_to(before)
""",
        wrong="        if True:\n",
        bug="A script runs again though it had all the memory that it needs, on top of what it has done.",
        shows="A counter goes up by two.",
        situation="lossy_replies",
    ),
    Mutant(
        name="scripts-are-not-known",
        file=_KNOWN,
        right="    return [] if evictions is None else "
        '[*evictions, (SCRIPT + digest, f"{_RUN}{context.index}:{text}")]\n',
        wrong="    return []\n",
        bug="EVAL does not make a script known.",
        shows="A client runs it by its digest, and hears that there is none.",
    ),
    Mutant(
        name="room-for-one-script",
        file=_KNOWN,
        right="SCRIPTS_MAX: Final = 1000\n",
        wrong="SCRIPTS_MAX: Final = 1\n",
        bug="A script is forgotten as soon as another one is run.",
        shows="Clients use two, and one of them is unknown.",
    ),
    Mutant(
        name="snapshot-without-scripts",
        file="kvstore/keyspace/keyspace.py",
        right="            return self.scripts.get(name) or self.settings.get(name)\n",
        wrong="            return self.settings.get(name)\n",
        bug="Scripts are left out of snapshots.",
        shows="A node that comes back does not know them, and may lead.",
    ),
    Mutant(
        name="script-known-by-its-beginning",
        file="kvstore/lua/engine.py",
        right='hashlib.sha1(text.encode("latin-1"), usedforsecurity=False)',
        wrong='hashlib.sha1(text[:40].encode("latin-1"), usedforsecurity=False)',
        bug="A script's digest depends on its first characters alone.",
        shows="No client can find its script, and two that begin alike are taken for one.",
    ),
    Mutant(
        name="lost-script-passes-for-a-read",
        file="kvstore/commands/table.py",
        right='    return command.may_write or "write" in command.flags\n',
        wrong='    return "write" in command.flags\n',
        bug="A script has no flag `write`, and so it is taken for a read.",
        shows="The leader is lost, its client hears that nothing was changed, and it was.",
        situation="hidden_writes",
    ),
    Mutant(
        name="nothing-ends-a-list",
        file="kvstore/lua/replies.lua",
        right="    return false, after\n",
        wrong="    return nil, after\n",
        bug="A key that is not there is nil for a script, as in Lua, and not false, as in Redis.",
        shows="A script returns a list of answers, and those behind the first missing one are lost.",
    ),
    Mutant(
        name="keys-of-the-first-script",
        file="kvstore/lua/sandbox.lua",
        right="    globals.KEYS, globals.ARGV = keys, arguments\n",
        wrong="    internal.old = internal.old or keys\n    globals.KEYS, globals.ARGV = internal.old, arguments\n",
        bug="KEYS are those of the first script that was run.",
        shows="A client changes a key if another one is as it was.",
    ),
)
