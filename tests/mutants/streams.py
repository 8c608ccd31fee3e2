"""Bugs of streams: IDs that do not grow, deliveries that are lost or repeated, and blocked reads that miss entries."""

from typing import Final

from tests.mutants.mutant import Edit, Mutant

_ENTRIES: Final = "kvstore/commands/streams/entries.py"
_READING: Final = "kvstore/commands/streams/reading.py"
_STREAM: Final = "kvstore/commands/streams/stream.py"
_STATE: Final = "kvstore/store/state.py"

STREAMS: Final = (
    Mutant(
        name="stream-id-follows-the-clock",
        file=_ENTRIES,
        right="    id_ = max(lowest, stream.last_id + 1)",
        wrong="    id_ = stream.last_id + 1 if split_id(lowest)[0] == split_id(stream.last_id)[0] else lowest",
        bug="XADD assumes that the clock never goes back.",
        shows="After a failover or a clock step, an entry gets a lower ID than an earlier one.",
        situation="streams",
    ),
    Mutant(
        name="stream-id-forgotten-with-its-entry",
        file=_ENTRIES,
        right="    id_ = max(lowest, stream.last_id + 1)",
        wrong="    id_ = max(lowest, next(stream.ids(ENTRY, reverse=True), 0) + 1)",
        bug="A new ID is only above those of the entries that still exist.",
        shows="The newest entry is deleted while the clock is behind, and its ID is used again.",
        situation="streams",
    ),
    Mutant(
        name="stream-delivery-not-logged",
        file=_READING,
        right="    return _reply(context, found), changes\n",
        wrong="    return _reply(context, found), UNCHANGED if request.blocks else changes\n",
        bug="A blocking XREADGROUP replies without writing its delivery to the log.",
        shows="A second consumer gets the same entry.",
        situation="streams",
    ),
    Mutant(
        name="stream-delivery-replied-before-the-commit",
        file="kvstore/store/request_batch.py",
        right="        self._reply_now(self._newly_blocked)\n",
        wrong="""\
        self._reply_now(self._newly_blocked)
        self._sender.reply([each for each in done if each[0].forwarded.call.arguments[0] == "XREADGROUP"])
""",
        bug="The leader replies to XREADGROUP before the delivery is committed.",
        shows="The leader is lost, and the next one delivers the same entry to another consumer.",
        situation="streams",
    ),
    Mutant(
        name="stream-delivery-taken-for-a-read",
        file="kvstore/gateway/pending.py",
        right="    if not may_change(request.call):\n",
        wrong='    if not may_change(request.call) or request.call.arguments[0] == "XREADGROUP":\n',
        bug="An XREADGROUP whose outcome is unknown is reported as having changed nothing.",
        shows="An entry is pending for a consumer that was told that nothing happened.",
        situation="streams",
    ),
    Mutant(
        name="stream-group-position-not-saved",
        file=_READING,
        right="    group.save()\n",
        wrong="    if request.needs_ack:\n        group.save()\n",
        bug="A delivery with NOACK does not move the group's position.",
        shows="Two consumers get the same entry.",
        situation="streams",
    ),
    Mutant(
        name="stream-claim-keeps-the-old-owner",
        file=_STREAM,
        right="""\
            if old is not None:
                self.stream.put(name_with(self._pending_prefix(old.consumer), id_), None)
""",
        wrong="",
        bug="A claimed entry stays among the pending entries of its previous consumer.",
        shows="Both consumers get the entry when they read their pending entries.",
        situation="streams",
    ),
    Mutant(
        name="stream-pending-entries-not-in-the-snapshot",
        file=_STATE,
        right="if not change[0].startswith(MESSAGE)]",
        wrong='if not change[0].startswith(MESSAGE) and not ("/x" in change[0] and "/p" in change[0])]',
        bug="A snapshot leaves out the pending entries of streams.",
        shows="A node restarts or catches up from a snapshot, and unacknowledged entries can never be claimed.",
        situation="streams",
    ),
    Mutant(
        name="stream-dollar-resolved-again",
        file="kvstore/executor.py",
        right="                if waits.resolved:\n",
        wrong="                if False:\n",
        also=(
            Edit(
                file="kvstore/store/blocked_clients.py",
                right="arguments=waits.arguments)",
                wrong="arguments=(*waits.arguments[: len(waits.arguments) - len(waits.resolved)], *waits.resolved))",
            ),
        ),
        bug="Only the leader knows the ID that the `$` of a blocked XREAD stands for.",
        shows="The next leader resolves `$` again, and the reader misses an entry that was added meanwhile.",
        situation="streams",
    ),
    Mutant(
        name="stream-reader-not-woken",
        file=_READING,
        right="        return stream is not None and _has_entries_after(stream, waits.after[key])\n",
        wrong="        return stream is not None and _has_entries_after(stream, waits.after[key] + 1)\n",
        bug="A blocked XREAD is not woken by the ID that directly follows its position.",
        shows="While the clock is behind the last ID, a reader times out although an entry has arrived.",
        situation="streams",
    ),
    Mutant(
        name="stream-consumer-waits-for-a-destroyed-group",
        file="kvstore/commands/streams/groups.py",
        right="    stream.mark_modified()  # blocked consumers get an error\n",
        wrong="",
        bug="XGROUP DESTROY does not wake the group's blocked consumers.",
        shows="A consumer times out as if its group still existed.",
        situation="streams",
    ),
)
