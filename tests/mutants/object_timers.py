"""Bugs in the timers of replicated objects, and in the calls between objects."""

from typing import Final

from tests.mutants.mutant import Mutant

_ATTEMPT: Final = "kvstore/commands/scripting/timers.py"

OBJECT_TIMERS: Final = (
    Mutant(
        name="timer-stays-after-its-command",
        file=_ATTEMPT,
        right="write_object(context, key, timers.remove(timer))",
        wrong="pass",
        bug="A timer is not deleted with the changes of its command.",
        shows="The command runs twice.",
        situation="object_timers",
    ),
    Mutant(
        name="failed-timer-is-dropped",
        file=_ATTEMPT,
        right="write_object(context, key, timers.postpone(timer, record, error, context.now_ms, is_full=is_full))",
        wrong="write_object(context, key, timers.remove(timer))",
        bug="A timer whose command raises an exception gets no further attempt.",
        shows="Its command never succeeds.",
        situation="object_timers",
    ),
    Mutant(
        name="later-timer-runs-with-a-due-one",
        file=_ATTEMPT,
        right=" if first[:SCORE_LENGTH] <= encode_score(context.now_ms) else None",
        wrong="",
        bug="Once an object has its turn, all its timers count as due.",
        shows="A timer runs before its time.",
        situation="object_timers",
    ),
    Mutant(
        name="timer-is-retried-without-backoff",
        file="protocol/timers.py",
        right="(_FIRST_DELAY_MS << attempts - 1)",
        wrong="_FIRST_DELAY_MS",
        bug="The delay between attempts does not grow.",
        shows="A third attempt comes too early.",
        situation="object_timers",
    ),
    Mutant(
        name="timers-run-only-with-requests",
        file="kvstore/store/actor.py",
        right="self._leading.run_timers(*self._leader_time(message.at))",
        wrong="pass",
        bug="The leader's alarm runs no timers.",
        shows="In an idle cluster, no timer runs.",
        situation="object_timers",
    ),
    Mutant(
        name="calls-of-one-millisecond-collide",
        file="protocol/timers.py",
        right='return id_prefix(due_ms) + sent.timer.partition("-")[2]',
        wrong='return id_prefix(due_ms) + "0-0"',
        bug="The ID of a call consists only of its time.",
        shows="Of the calls that one command makes, only the last arrives.",
        situation="object_timers",
    ),
)
