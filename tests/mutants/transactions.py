"""Bugs of transactions and conditions of Redis clients: all or nothing, and only if nothing has changed."""

from typing import Final

from tests.mutants.mutant import Mutant

_WORKED_OUT: Final = "kvstore/commands/transactions.py"
_ASKED: Final = "kvstore/session/multi.py"
_SETTING: Final = "kvstore/commands/strings.py"

TRANSACTIONS: Final = (
    Mutant(
        name="watch-misses-every-change",
        file=_WORKED_OUT,
        right="    return version != watched.number\n",
        wrong="    return False\n",
        bug="EXEC does not look whether a watched key has changed.",
        shows="Two clients read a key and write what follows from it, and one of them never knew what the other wrote.",
        situation="watched_strings",
    ),
    Mutant(
        name="watch-misses-a-removal",
        file=_WORKED_OUT,
        right="    return version != watched.number\n",
        wrong="    return version not in {watched.number, None}\n",
        bug="EXEC takes a key that is gone for one that has not changed.",
        shows="A client reads a key, another one removes it, and what follows from it is written all the same.",
        situation="watched_strings",
    ),
    Mutant(
        name="watch-misses-a-short-lived-key",
        file=_WORKED_OUT,
        right="context.overlay.missing_keys.versions.get((watched.db, watched.key))\n",
        wrong='(watched.number.startswith("0.") and watched.number)\n',
        bug="EXEC takes a key that was created and deleted again for one that has not changed.",
        shows="A client watches a missing key, reads it while it exists, and commits a write that depends on it.",
    ),
    Mutant(
        name="every-transaction-is-refused",
        file=_WORKED_OUT,
        right="    return version != watched.number\n",
        wrong="    return True\n",
        bug="Whoever watches a key is told that it has changed.",
        shows="A key is as it was, and EXEC does nothing.",
    ),
    Mutant(
        name="exec-forgets-what-is-watched",
        file=_ASKED,
        right="    keys = tuple(Watched(db=db, key=key, number=number) for (db, key), number in watched.items())\n",
        wrong="    keys = ()\n",
        bug="What was watched is forgotten when EXEC is passed on.",
        shows="As if nobody had ever watched it, a key that has changed is written.",
        situation="watched_strings",
    ),
    Mutant(
        name="watch-outlives-its-transaction",
        file="kvstore/session/connection.py",
        right="        self.queue, self.transaction_bytes, self.is_aborted, self.watched = None, 0, False, {}\n",
        wrong="        self.queue, self.transaction_bytes, self.is_aborted = None, 0, False\n",
        bug="A key stays watched when the transaction is over.",
        shows="The next transaction of that connection watches nothing, and is refused.",
    ),
    Mutant(
        name="half-a-transaction",
        file="kvstore/store/leader.py",
        right="expired + self._proposed + self._expiry.notifications(expired), done",
        wrong="batch.changes[: 2 * len(batch.changes) // 3], done",
        bug="An entry holds only the first of the changes that were worked out together.",
        shows="A transaction counts two things up, and only one of them is more.",
    ),
    Mutant(
        name="transaction-loses-its-last-command",
        file=_ASKED,
        right="    for arguments in queue:\n",
        wrong="    for arguments in queue[:-1]:\n",
        bug="EXEC leaves out the command before it.",
        shows="A transaction of three commands has two answers.",
    ),
    Mutant(
        name="refused-when-it-is-done",
        file=_WORKED_OUT,
        right="    protocol = context.protocol\n",
        wrong="""\
    protocol = context.protocol
    for call in transaction.calls:
        assert isinstance(call, str) or execute(call)
""",
        bug="A transaction is worked out before it is known whether it may be, and stays so.",
        shows="A client hears that nothing was done, and everybody sees what was, or sees it twice.",
    ),
    Mutant(
        name="discarded-commands-stay",
        file="kvstore/session/connection.py",
        right='        raise CommandError("ERR DISCARD without MULTI")\n    connection.forget_transaction()\n',
        wrong='        raise CommandError("ERR DISCARD without MULTI")\n    connection.watched = {}\n',
        bug="DISCARD forgets what is watched, and not what was asked for.",
        shows="What comes behind it is queued, and answered so, instead of being done.",
    ),
    Mutant(
        name="multi-does-it-at-once",
        file="kvstore/session/session.py",
        right="        if connection.queue is not None and command.name not in multi.NOT_QUEUED:\n",
        wrong='        if command.run is None and connection.queue is not None and command.name != "exec":\n',
        bug="Between MULTI and EXEC, commands on data are done as they come.",
        shows="A client is answered a number where it must hear that its command waits.",
    ),
    Mutant(
        name="nx-writes-all-the-same",
        file=_SETTING,
        right='    done = ("nx" if old is not None else "xx") not in options.words\n',
        wrong='    done = old is not None or "xx" not in options.words\n',
        bug="SET NX writes although there is such a key.",
        shows="Two clients take the same lock.",
    ),
    Mutant(
        name="xx-writes-all-the-same",
        file=_SETTING,
        right='    done = ("nx" if old is not None else "xx") not in options.words\n',
        wrong='    done = old is None or "nx" not in options.words\n',
        bug="SET XX writes although there is no such key.",
        shows="A key that another client has removed is there again.",
    ),
    Mutant(
        name="set-get-answers-what-it-writes",
        file=_SETTING,
        right="        reply = replies.bulk_or_null(old and old.data, context.protocol)\n",
        wrong="        reply = replies.bulk_or_null(old and text, context.protocol)\n",
        bug="SET GET answers the new text in the place of the old one.",
        shows="A client gets what it has just written, and what was there before is lost.",
    ),
    Mutant(
        name="mset-of-the-first-pair",
        file=_SETTING,
        right="zip(arguments[1::2], arguments[2::2], strict=True)]",
        wrong="zip(arguments[1:2], arguments[2:3], strict=True)]",
        bug="Of several keys that are set together, only the first one is.",
        shows="A client sets two keys, and reads the second.",
    ),
)
