"""Bugs in scripts: rollback, the script cache, and the values that a script gets."""

from typing import Final

from tests.mutants.mutant import Mutant

_SCRIPTS: Final = "kvstore/commands/scripting/scripts.py"
_KNOWN: Final = "kvstore/commands/scripting/script_cache.py"
_STATE: Final = "kvstore/execution/overlay.py"

SCRIPTS: Final = (
    Mutant(
        name="failed-script-loses-its-writes",
        file=_SCRIPTS,
        right="is_kept = cause is None and found.stopped is None",
        wrong='is_kept = reply[0] != "-"',
        bug="A script that ends in an error of its own is rolled back, unlike in Redis.",
        shows="A failed script has counted an attempt, and the counter goes back.",
    ),
    Mutant(
        name="aborted-script-keeps-its-writes",
        file=_SCRIPTS,
        right="is_kept = cause is None and found.stopped is None",
        wrong="is_kept = cause is not Cause.MEMORY",
        bug="The writes of a script that exceeds its memory limit are kept.",
        shows="A client reads a value that an aborted script wrote.",
    ),
    Mutant(
        name="limit-of-a-command-keeps-the-scripts-writes",
        file=_SCRIPTS,
        right="is_kept = cause is None and found.stopped is None",
        wrong="is_kept = found.stopped is None",
        bug="A script that fails at the size limit of a command keeps its writes, although its error denies that.",
        shows="A client reads a value that an aborted script wrote.",
    ),
    Mutant(
        name="only-the-last-script-write-rolled-back",
        file=_STATE,
        right="        while len(self.undo_log) > count:\n",
        wrong="        if len(self.undo_log) > count:\n",
        bug="Only the last write of an aborted script is rolled back.",
        shows="An aborted script wrote two keys, and one of them keeps the value.",
    ),
    Mutant(
        name="script-commands-are-separate-requests",
        file="kvstore/executor.py",
        right="""\
        if call.db != context.db or call.protocol != context.protocol:
            context.use(call.db, call.protocol)
        try:
            command = command or find(call.arguments)
""",
        wrong="""\
        context.begin()
        if call.db != context.db or call.protocol != context.protocol:
            context.use(call.db, call.protocol)
        try:
            command = command or find(call.arguments)
""",
        bug="Each command of a script starts a new request, so earlier ones cannot be rolled back.",
        shows="A script is aborted, and all its writes except the last are kept.",
    ),
    Mutant(
        name="script-is-run-twice",
        file=_SCRIPTS,
        right="""\
        if found.stopped == "memory" and not scripts.keeps_variables:
            context.overlay.rollback_to(before)
""",
        wrong="        if True:\n",
        bug="A script runs again on top of its own writes, although it had enough memory.",
        shows="A counter goes up by two.",
        situation="lossy_replies",
    ),
    Mutant(
        name="eval-does-not-cache-the-script",
        file=_KNOWN,
        right='    return [] if _use(context, digest) else _add(context, digest, f"{_RUN}{context.index}:{text}")\n',
        wrong="    return []\n",
        bug="EVAL does not add its script to the cache.",
        shows="A client runs it with EVALSHA, and gets NOSCRIPT.",
    ),
    Mutant(
        name="script-cache-holds-one-script",
        file=_KNOWN,
        right="SCRIPTS_MAX: Final = 10_000\n",
        wrong="SCRIPTS_MAX: Final = 1\n",
        bug="A script is evicted as soon as another one is run.",
        shows="Clients use two scripts, and get NOSCRIPT for one.",
    ),
    Mutant(
        name="snapshot-without-scripts",
        file="kvstore/keyspace/keyspace.py",
        right="            return self.scripts.records.get(name) or self.settings.get(name)\n",
        wrong="            return self.settings.get(name)\n",
        bug="Scripts are left out of snapshots.",
        shows="A restarted node lacks them, and may become leader.",
    ),
    Mutant(
        name="script-digest-of-a-prefix",
        file="kvstore/lua/engine.py",
        right='hashlib.sha1(text.encode("latin-1"), usedforsecurity=False)',
        wrong='hashlib.sha1(text[:40].encode("latin-1"), usedforsecurity=False)',
        bug="A script's digest depends on its first characters alone.",
        shows="No client can find its script, and two scripts with the same prefix are confused.",
    ),
    Mutant(
        name="lost-script-treated-as-a-read",
        file="kvstore/commands/table.py",
        right='    return command.may_write or "write" in command.flags\n',
        wrong='    return "write" in command.flags\n',
        bug="A script has no `write` flag, so it is treated as a read.",
        shows="The leader is lost, and the client is told that nothing changed although the script wrote.",
        situation="hidden_writes",
    ),
    Mutant(
        name="missing-key-is-nil-in-lua",
        file="kvstore/lua/replies.lua",
        right="    return false, after\n",
        wrong="    return nil, after\n",
        bug="A missing key is `nil` in a script, instead of `false` as in Redis.",
        shows="A script returns a list of replies, and those after the first missing key are lost.",
    ),
    Mutant(
        name="script-reuses-earlier-keys",
        file="kvstore/lua/sandbox.lua",
        right="    globals.KEYS, globals.ARGV = keys, arguments\n",
        wrong="    internal.old = internal.old or keys\n    globals.KEYS, globals.ARGV = internal.old, arguments\n",
        bug="KEYS keeps the values from the first script that ran.",
        shows="A script that updates one key depending on another uses the wrong keys.",
    ),
)
