"""Bugs in transactions and conditional writes: atomicity, and WATCH."""

from typing import Final

from tests.mutants.mutant import Mutant

_WORKED_OUT: Final = "kvstore/commands/transactions.py"
_ASKED: Final = "kvstore/connections/multi.py"
_SETTING: Final = "kvstore/commands/strings.py"

TRANSACTIONS: Final = (
    Mutant(
        name="watch-misses-every-change",
        file=_WORKED_OUT,
        right="    return version != watched.number\n",
        wrong="    return False\n",
        bug="EXEC does not check whether a watched key has changed.",
        shows="Two clients read a key and write a value based on it, and one update is lost.",
        situation="watched_strings",
    ),
    Mutant(
        name="watch-misses-a-removal",
        file=_WORKED_OUT,
        right="    return version != watched.number\n",
        wrong="    return version not in {watched.number, None}\n",
        bug="EXEC treats a deleted key as unchanged.",
        shows="A client reads a key, another deletes it, and the dependent write still executes.",
        situation="watched_strings",
    ),
    Mutant(
        name="watch-misses-a-short-lived-key",
        file=_WORKED_OUT,
        right="context.overlay.missing_keys.versions.get((watched.db, watched.key))\n",
        wrong='(watched.number.startswith("0.") and watched.number)\n',
        bug="EXEC takes a key that was created and deleted again for one that has not changed.",
        shows="A client watches a missing key, reads it while it exists, and commits a write that depends on it.",
        situation="short_lived_keys",
    ),
    Mutant(
        name="watch-always-aborts",
        file=_WORKED_OUT,
        right="    return version != watched.number\n",
        wrong="    return True\n",
        bug="Every watched key counts as changed.",
        shows="A key is unchanged, and EXEC aborts.",
    ),
    Mutant(
        name="exec-drops-the-watched-keys",
        file=_ASKED,
        right="    keys = tuple(WatchedKey(db=db, key=key, number=number) for (db, key), number in watched.items())\n",
        wrong="    keys = ()\n",
        bug="The watched keys are dropped when EXEC is forwarded.",
        shows="The transaction executes although a watched key has changed.",
        situation="watched_strings",
    ),
    Mutant(
        name="watch-outlives-its-transaction",
        file="kvstore/connections/connection.py",
        right="        self.queue, self.transaction_bytes, self.is_aborted, self.watched = None, 0, False, {}\n",
        wrong="        self.queue, self.transaction_bytes, self.is_aborted = None, 0, False\n",
        bug="A key stays watched when the transaction is over.",
        shows="The next transaction of that connection watches nothing, and is aborted.",
    ),
    Mutant(
        name="entry-holds-only-the-first-change",
        file="kvstore/store/leader.py",
        right="expired + changes + self._expiry.notifications(expired), done",
        wrong="batch.changes[: 2 * len(batch.changes) // 3], done",
        bug="An entry holds only the first change of its batch.",
        shows="A transaction increments two counters, and only one changes.",
    ),
    Mutant(
        name="transaction-loses-its-last-command",
        file=_ASKED,
        right="    for arguments in queue:\n",
        wrong="    for arguments in queue[:-1]:\n",
        bug="EXEC leaves out the command before it.",
        shows="A transaction of three commands has two replies.",
    ),
    Mutant(
        name="aborted-transaction-takes-effect",
        file=_WORKED_OUT,
        right="    protocol = context.protocol\n",
        wrong="""\
    protocol = context.protocol
    for call in transaction.calls:
        assert isinstance(call, str) or execute(call)
""",
        bug="A transaction is executed before its watched keys are checked, and is not rolled back.",
        shows="A client is told that it aborted, but its writes are visible, or are applied twice after a retry.",
    ),
    Mutant(
        name="discard-keeps-the-transaction-open",
        file="kvstore/connections/connection.py",
        right='        raise CommandError("ERR DISCARD without MULTI")\n    connection.forget_transaction()\n',
        wrong='        raise CommandError("ERR DISCARD without MULTI")\n    connection.watched = {}\n',
        bug="DISCARD clears the watched keys, but not the queued commands.",
        shows="Later commands get QUEUED instead of being executed.",
    ),
    Mutant(
        name="multi-executes-immediately",
        file="kvstore/connections/router.py",
        right="        if connection.queue is not None and command.name not in NOT_QUEUED:\n",
        wrong='        if command.run is None and connection.queue is not None and command.name != "exec":\n',
        bug="Between MULTI and EXEC, data commands are executed as they arrive.",
        shows="A client gets a number instead of QUEUED.",
    ),
    Mutant(
        name="set-nx-overwrites",
        file=_SETTING,
        right='    done = ("nx" if old is not None else "xx") not in options.words\n',
        wrong='    done = old is not None or "xx" not in options.words\n',
        bug="SET NX writes although the key exists.",
        shows="Two clients take the same lock.",
    ),
    Mutant(
        name="set-xx-creates-the-key",
        file=_SETTING,
        right='    done = ("nx" if old is not None else "xx") not in options.words\n',
        wrong='    done = old is None or "nx" not in options.words\n',
        bug="SET XX writes although the key does not exist.",
        shows="A key that another client has deleted reappears.",
    ),
    Mutant(
        name="set-get-returns-the-new-value",
        file=_SETTING,
        right="        reply = replies.bulk_or_null(old and old.data, context.protocol)\n",
        wrong="        reply = replies.bulk_or_null(old and text, context.protocol)\n",
        bug="SET GET returns the new value instead of the old one.",
        shows="A client gets the value that it has just written, and the old one is lost.",
    ),
    Mutant(
        name="mset-sets-only-the-first-pair",
        file=_SETTING,
        right="zip(arguments[1::2], arguments[2::2], strict=True)]",
        wrong="zip(arguments[1:2], arguments[2:3], strict=True)]",
        bug="MSET sets only the first of its keys.",
        shows="A client sets two keys, and reads the second.",
    ),
)
