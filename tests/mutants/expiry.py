"""Bugs in key expiry: which clock counts, which commands keep a TTL, and which keys are deleted."""

from typing import Final

from tests.mutants.mutant import Mutant

_CLOCK: Final = "kvstore/cluster_clock.py"
_LIFETIMES: Final = "kvstore/commands/expire.py"
_OPTIONS: Final = "kvstore/commands/expire.py"
_SETTING: Final = "kvstore/commands/strings.py"
_STORE: Final = "kvstore/store/actor.py"

EXPIRY: Final = (
    Mutant(
        name="expiry-by-the-local-clock",
        file=_STORE,
        right="            records.apply(entry)\n",
        wrong="""\
            records.apply(entry)
            late = records.keyspace.expired(self._time.unix_ms, 100)
            records.keyspace.apply([(name, None) for name in late])
""",
        bug="Each node deletes expired keys by its own clock, without a log entry.",
        shows="The clocks differ, so the nodes' states diverge.",
    ),
    Mutant(
        name="set-keeps-the-ttl",
        file=_SETTING,
        right="        return OK, (context.put(arguments[1], arguments[2]),)\n",
        wrong="""\
        before = context.value(arguments[1])
        return OK, (context.put(arguments[1], arguments[2], expires_at_ms=before and before.expires_at_ms),)
""",
        bug="SET keeps the TTL of the old value.",
        shows="A key that was set without a TTL expires.",
    ),
    Mutant(
        name="keepttl-drops-the-ttl",
        file=_SETTING,
        right='    if "keepttl" in options.words and old is not None:\n',
        wrong="    if False:\n",
        bug="SET KEEPTTL removes the TTL.",
        shows="A key that should expire stays forever.",
        situation="expiry",
    ),
    Mutant(
        name="append-drops-the-ttl",
        file="kvstore/commands/strings.py",
        right="context.put(key, whole_text, expires_at_ms=value and value.expires_at_ms)",
        wrong="context.put(key, whole_text)",
        bug="APPEND removes the TTL of its key.",
        shows="A key that should expire stays forever.",
        situation="expiry",
    ),
    Mutant(
        name="edit-keeps-the-old-expiry",
        file="kvstore/keyspace/edits.py",
        right="    parts = [_head(edit)]\n",
        wrong='    parts = [STRING + version_in(edit) + old[old.index(":") : old_at]]\n',
        bug="Applying an edit changes a string's data and version, but not its expiry time.",
        shows="PEXPIRE or PERSIST on a large string is acknowledged and has no effect.",
        situation="large_strings",
    ),
    Mutant(
        name="edit-missing-from-snapshot",
        file="kvstore/store/state.py",
        right="                changed[name] = whole\n",
        wrong="",
        bug="A string that only edits have changed is not written by the next snapshot.",
        shows="A node that restarts or installs the snapshot has the old string.",
        situation="large_strings",
    ),
    Mutant(
        name="persist-has-no-effect",
        file=_LIFETIMES,
        right='    return ":1\\r\\n", (context.put_value(arguments[1], value, expires_at_ms=None),)\n',
        wrong='    return ":1\\r\\n", UNCHANGED\n',
        bug="PERSIST replies with success, but changes nothing.",
        shows="The key still expires.",
        situation="expiry",
    ),
    Mutant(
        name="expire-has-no-effect",
        file=_LIFETIMES,
        right='    return ":1\\r\\n", ((record, mark(content) if mark and content else content),)\n',
        wrong='    return ":1\\r\\n", UNCHANGED\n',
        bug="PEXPIRE replies with success, but changes nothing.",
        shows="The key still exists after its expiry time.",
        situation="expiry",
    ),
    Mutant(
        name="milliseconds-taken-for-seconds",
        file=_OPTIONS,
        right='"px": (1, True)',
        wrong='"px": (1000, True)',
        bug="TTLs in milliseconds are taken as seconds.",
        shows="A key exists long after its expiry time.",
    ),
    Mutant(
        name="expired-keys-are-read",
        file="kvstore/execution/context.py",
        right='        if content[at] != ":" and int(content[at : content.index(":", at)]) <= self.now_ms:\n',
        wrong="        if False:\n",
        bug="An expired key stays readable until the leader deletes it.",
        shows="A client reads a key that expired almost a second ago.",
    ),
    Mutant(
        name="keys-expire-early",
        file="kvstore/keyspace/expiry_index.py",
        right="self._seconds[0] < now_ms // 1000 and",
        wrong="self._seconds[0] <= now_ms // 1000 and",
        bug="Keys are deleted at the start of the second in which they expire.",
        shows="A key expires up to a second early.",
    ),
    Mutant(
        name="expiry-drops-the-batch-in-flight",
        file="kvstore/store/leader.py",
        right="        if self._slot.is_free and (expired := self._expiry.deletions(self._now.unix_ms)):\n",
        wrong="        if expired := self._expiry.deletions(self._now.unix_ms):\n",
        bug="A leader that deletes expired keys forgets the batch in flight.",
        shows="Keys expire while clients write, and those writes never get a reply.",
    ),
    Mutant(
        name="time-runs-backwards",
        file=_STORE,
        right="self._time.unix_ms + int((at - self._time.at) * 1000)",
        wrong="self._time.unix_ms - int((at - self._time.at) * 1000)",
        bug="Between two clock readings, the time of day runs backwards.",
        shows="Keys expire up to two seconds late.",
    ),
    Mutant(
        name="expiry-deletes-another-key",
        file="kvstore/store/key_expiry.py",
        right="        return tuple((name, None) for name in names[:fitting] if name not in changed)\n",
        wrong="""\
        if names:
            names = [name for name, _ in self._keyspace.records() if name > min(names)][:1] or names
        return tuple((name, None) for name in names if name not in changed)
""",
        bug="When a key expires, a neighbouring key is deleted.",
        shows="A key without a TTL disappears.",
    ),
    Mutant(
        name="expiry-deletes-a-rewritten-key",
        file="kvstore/store/leader.py",
        right="""\
self._expire_with(batch) if self._expiry.is_active else ()
        note_accesses(batch, done := [] if requests is None else requests.done)
        changes = batch.for_log()
        proposal = self._proposal(expired + changes + self._expiry.notifications(expired), done)
""",
        wrong="""\
self._expiry.deletions(self._now.unix_ms) if batch.bytes < BATCH_BYTES else ()
        note_accesses(batch, done := [] if requests is None else requests.done)
        changes = batch.for_log()
        proposal = self._proposal(changes + expired + self._expiry.notifications(expired), done)
""",
        bug="The deletion of an expired key also removes a value that a client has just set.",
        shows="A key disappears right after it was set.",
        situation="latecomers",
    ),
    Mutant(
        name="one-wall-clock-decides",
        file=_CLOCK,
        right="        return self._announce(self._time(at, walls or [own]))\n",
        wrong="        return self._announce(TimeOfDay(at=at, unix_ms=wall_ms))\n",
        bug="Keys expire by the leader's wall clock, whatever the other voters' clocks show.",
        shows="The leader's clock jumps, or a node with a wrong one is elected, and a key expires early or late.",
        situation="wrong_clocks",
    ),
    Mutant(
        name="half-of-the-clocks-decide",
        file=_CLOCK,
        right="lower=walls[-majority], upper=walls[majority - 1]",
        wrong="lower=walls[len(walls) // 2], upper=walls[len(walls) // 2]",
        bug="Cluster time is the median of the reachable clocks, even if they are only two.",
        shows="One node is away and one clock is ahead: a key expires early.",
        situation="wrong_clocks",
    ),
    Mutant(
        name="ttl-ignores-uncertainty",
        file="kvstore/execution/context.py",
        right="return self.now_ms + self.uncertainty_ms",
        wrong="return self.now_ms",
        bug="Before a majority of clocks agrees, TTLs count from the earliest time that it can be.",
        shows="A bare majority starts with one clock behind, and a key expires early once another voter is there.",
        situation="wrong_clocks",
    ),
)
