"""Grade every systematic mutant in simulated time: `python -m tests.simulator.grading.score [PART OF A NAME]`."""

import sys
from collections import Counter

from tests.simulator.grading import mutants
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.virtual import play, rules_for

DESIGNS = ("plain", "no-op")
SOURCES = mutants.systematic()
SURVIVORS = {
    "A term is skipped.": ("restore: … (saved['term'] + 1)", "campaign: … self.term += 2"),
    "An entry is applied again, with the same result.": (
        "apply: … range(self.applied + 0",
        "apply: self.applied = index -> pass",
        "apply: … self.applied = (index - 1)",
    ),
    "A follower learns a commit later.": (
        "append_to: … commit=(self.commit - 1)",
        'on_append: if message["commit"] > self.commit: ->',
        'on_append: self.commit = min(message["commit"], checked) -> pass',
        "on_append: … min((message['commit'] - 1), checked)",
        'on_append: … min(message["commit"], (checked - 1))',
    ),
    "The first entry of a term is committed only together with the next one.": (
        "advance_commit: … self.log[(index - 1)]",
    ),
    "Another check makes this one redundant.": (
        "on_request_vote: … granted = True and",
        'on_request_vote: … message["term"] >= (self.term - 1)',
        "on_vote: … if True and",
        'on_append: self.role, self.leader = "follower", message["src"] -> pass',
        "advance_commit: … range(self.commit + 0",
        "no-op lead: … fromkeys(self.others, 1)",
        'lead: … * self.has("no-op") -> pass',
    ),
    "Elections are more frequent, or take longer.": (
        "on_request_vote: … is None or False",
        "on_request_vote: self.restart_timer() -> pass",
        "lead: self.send_heartbeats() -> pass",
    ),
    "The leader underestimates a follower's log, or needs more messages to find its end.": (
        "lead: … self.last + 0",
        "no-op lead: … self.last + 2",
        "lead: … fromkeys(self.others, -1)",
        "on_appended: … -> self.match[peer] = index",
        "on_appended: … max((self.match[peer] - 1), index)",
        "on_appended: … self.match[peer] + 0",
        "on_appended: … elif True:",
        "on_appended: … self.next[peer] -= 2",
        "on_appended: self.send_more(message, before) -> pass",
    ),
}
"""The reasons why a mutant passes. Each has parts of the mutants' `DESIGN NAME`, joined by ` … `."""


def cases():
    return [(name, design) for name in SOURCES for design in DESIGNS if design == "no-op" or '"no-op"' not in name]


def matches(pattern, name, design):
    return all(part in f"{design} {name}" for part in pattern.split(" … "))


def reason_for(name, design):
    """Return the reason why a mutant may survive, or None."""
    return next((why for why, found in SURVIVORS.items() if any(matches(each, name, design) for each in found)), None)


def first_failure(name, design):
    """Return the first rule that a mutant fails or does not start in, with the evidence, or None."""
    mutant = mutants.design_of(SOURCES[name])
    for rule in rules_for(Figure2):
        outcome = play(mutant, ["no-op"] * (design == "no-op"), rule, 1).outcome
        if outcome.verdict in {"failed", "not tested"}:
            return rule, outcome.evidence
    return None


def main(part=""):
    counts = Counter()
    for name, design in cases():
        if part in f"{design} {name}":
            failure = first_failure(name, design)
            result = f"caught: {failure[1]}" if failure else reason_for(name, design) or "UNEXPLAINED"
            counts[result] += 1
            print(f"{design} {name}\n    {result}{f' in {failure[0]}' if failure else ''}", flush=True)
    print(*(f"{count:4} {result}" for result, count in counts.most_common()), sep="\n")
    return int("UNEXPLAINED" in counts)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
