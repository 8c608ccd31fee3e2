"""Grade each rule's bugs, and correct replicas, with harmless habits: `python -m tests.simulator.grading.habits`.

A habit can keep a test from its situation. A replica with the rule's bug must still not pass, and one without must.
With leaders that keep stepping down, a replica without another bug must fail no rule but `election`.
"""

import argparse
import sys
from collections import Counter
from typing import NamedTuple

from simulator.grading.outcomes import IGNORES_OLD_TERMS
from simulator.grading.rules import RULES
from tests.simulator.grading import mutants, textbook
from tests.simulator.grading.base import NOBODY
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.maelstrom import as_maelstrom
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.virtual import play


class Hasty:
    """A leader that steps down discards the message that deposed it. Its timer has long expired, so it campaigns."""

    def receive(self, message):
        is_leader = self.role == "leader"
        sent = len(self.outbox)
        if is_leader and message.get("term", 0) > self.term:
            # Only the term and the type count, so the replica's own rule for stepping down applies.
            handler = "on_" + message["type"].lower()
            setattr(self, handler, lambda _: None)
            super().receive(message)
            delattr(self, handler)
            if self.role == "leader":
                del self.outbox[sent:]
                super().receive(message)
            else:
                self.leader, self.due = NOBODY, self.now
        else:
            super().receive(message)


class Silent:
    """A replica replies neither to a message of an earlier term, nor to a candidate that it refuses."""

    is_outdated = False

    def receive(self, message):
        self.is_outdated = message.get("term", self.term) < self.term
        super().receive(message)
        self.is_outdated = False

    def send(self, dst, kind, **fields):
        if not (fields.get("granted") is False or (self.is_outdated and fields.get("success") is False)):
            super().send(dst, kind, **fields)


class Persistent:
    """A candidate repeats its vote request at the interval of heartbeats."""

    request = None

    def send(self, dst, kind, **fields):
        if "last" in fields and "prev" not in fields:
            self.request, self.repeat_at = (dst, kind, fields), self.now + self.timeout / 4
        super().send(dst, kind, **fields)

    def step(self, now, payload):
        self.due = getattr(self, "timer", self.due)
        sent = super().step(now, payload)
        self.timer = self.due
        if self.role == "candidate" and self.request and self.request[2]["term"] == self.term:
            if now >= self.repeat_at:
                self.send(*self.request[:2], **self.request[2])
                sent += [self.outbox.pop().encode()]
            self.due = min(self.timer, self.repeat_at)
        return sent


class Restless:
    """A leader silently steps down after two to four seconds. That is a mistake, but must not hide another."""

    resigns_at = None

    def step(self, now, payload):
        if self.role != "leader":
            self.resigns_at = None
        elif self.resigns_at is None:
            self.resigns_at = now + self.rng.uniform(2, 4)
        elif now >= self.resigns_at:
            self.role, self.leader, self.due = "follower", NOBODY, now + self.election_timeout()
        return super().step(now, payload)


HABITS = {
    "hasty": (Hasty,),
    "silent": (Silent,),
    "persistent": (Persistent,),
    "all": (Hasty, Silent, Persistent),
    "restless": (Restless,),
}


class Case(NamedTuple):
    rule: str
    bug: str
    """The name of a mistake, of a switch of `Textbook`, or of an entry of `_MORE_BUGS`; empty for a correct replica."""


def _changed(correct, wrong):
    assert mutants.SOURCE.count(correct) == 1, correct
    return mutants.design_of(mutants.SOURCE.replace(correct, wrong))


_MORE_BUGS = {
    # name: the rule, and the replica's class and switches
    "reads-before-first-commit": ("new-leader-reads", Textbook, "confirmed-reads"),
    "no-failover": ("failover", Textbook, "no-failover"),
    "small-majority": ("commit-before-reply", Textbook, "small-majority"),
    "votes-by-length": ("election-restriction", Textbook, "votes-by-length"),
    "stale-reads": ("linearizable", Textbook, "confirmed-reads"),
    "refuses-pending": ("definite-errors", Textbook, "refuse forgetful"),
    "never-applies": ("serve", _changed("self.execute(self.log[index])", "pass"), ""),
    "applies-late": ("serve", _changed("self.applied + 1, self.commit + 1", "self.applied + 1, self.commit"), ""),
    "never-resends": ("message-loss", _changed("self.send_more(message, before)", "pass"), "empty-heartbeats"),
    "never-compares": ("compare-and-set", _changed('"expected" in entry and', "False and"), ""),
    # With empty heartbeats, each rejection is answered at once, and a run takes some 400,000 messages to fail.
    "prev-term-is-current-term": ("failover", mutants.mistaken("prev-term-is-current-term"), ""),
    **{bug: (bug, Textbook, bug) for bug in textbook.BUGS},
}
_HARMLESS = ("leads-after-rejection", "ignores-term-of-replies")
"""Bugs in the handling of a reply of a later term. Among `Silent` replicas, no such reply exists."""
_MISTAKES = {name: each[0] for name, each in (mutants.MISTAKES | mutants.OTHER_MISTAKES).items()}
_MISTAKES["vote-needs-term-and-length"] = "election-restriction"  # the rule that it breaks; others stall only by chance
BUGS = [Case(rule, name) for name, rule in (_MISTAKES | {name: each[0] for name, each in _MORE_BUGS.items()}).items()]
CORRECT = [Case(rule, "") for rule in RULES]


def outcome(case, habit, seed):
    """Test a case's rule on its replica with a habit."""
    if case.bug in _MORE_BUGS:
        _, design, switches = _MORE_BUGS[case.bug]
    else:
        design, switches = mutants.mistaken(case.bug) if case.bug else Figure2, "empty-heartbeats"
    design = type("WithHabits", (*HABITS[habit], design), {})
    is_maelstrom = RULES[case.rule].needs == "--protocol maelstrom"
    return play(as_maelstrom(design) if is_maelstrom else design, switches.split(), case.rule, seed).outcome


def is_right(case, habit, found):
    """Return True if a bug has not passed, or a correct replica has. With `_HARMLESS`, the report must say why."""
    if not case.bug and habit == "restless":
        return found.verdict != "failed" or case.rule == "election"
    if not case.bug:
        return found.verdict == "passed"
    return found.verdict != "passed" or (case.bug in _HARMLESS and found.reason == IGNORES_OLD_TERMS)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rules", nargs="*", default=RULES)
    parser.add_argument("--habit", action="append", choices=HABITS)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--seed", type=int, default=0)
    asked, counts, wrong = parser.parse_args(), Counter(), 0
    for case in (each for each in (*BUGS, *CORRECT) if each.rule in asked.rules):
        for habit in asked.habit or HABITS:
            for seed in range(asked.seed, asked.seed + asked.runs):
                found = outcome(case, habit, seed)
                counts["with a bug" if case.bug else "correct", found.verdict] += 1
                wrong += not (is_good := is_right(case, habit, found))
                if not is_good or (case.bug and found.verdict != "failed"):
                    run = f"{case.rule}, {case.bug or 'correct'}, {habit}, seed {seed}"
                    print(f"{'' if is_good else 'WRONG: '}{run}: {found.verdict} {found.reason}", flush=True)
    print(*(f"{count:5} {kind}: {verdict}" for (kind, verdict), count in sorted(counts.items())), sep="\n")
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
