"""Mutants of `figure_2.py`: every systematic change of its rules, and the mistakes that are common in real replicas.

`python -m tests.simulator.grading.mutants --mistake=NAME [--SWITCH ...] PORT ID OTHER ...` runs one as a process.
"""

import ast
import sys
from pathlib import Path

from tests.simulator.grading import figure_2
from tests.simulator.grading.base import serve

SOURCE = Path(figure_2.__file__).read_text()

_CHECK = 'if prev > self.last or self.log[prev]["term"] != message["prev_term"]:'
_MATCH = "self.match[peer] = max(self.match[peer], index)"
_STEP_DOWN = 'self.voted_for = None\n            self.role = "follower"'
_FOLLOW = 'self.role, self.leader = "follower", message["src"]'
_COMMIT = 'self.commit = min(message["commit"], checked)'
_SAVE = 'self.disk.write({"term": self.term, "voted_for": self.voted_for, "log": self.log})'


def _keeps_leading(kind):
    return _STEP_DOWN, f'{_STEP_DOWN} if self.role != "leader" or message["type"] != "{kind}" else "leader"'


MISTAKES = {
    # name: the rule that must fail, and pairs of correct and wrong text
    "unchecked-heartbeat": (
        "heartbeat-check",
        (_CHECK, f"if entries and ({_CHECK[3:-1]}):"),
        (_COMMIT, 'self.commit = min(message["commit"], checked, self.last)'),
        (_MATCH, "self.match[peer] = max(self.match[peer], index) if message['count'] else self.match[peer]"),
        ("self.next[peer] = self.match[peer] + 1", "self.next[peer] = max(self.match[peer], index) + 1"),
        ("success=True,", "success=True, count=len(entries),"),
    ),
    "acknowledges-whole-log": (
        "follower-ack",
        ("success=True, index=checked", "success=True, index=self.last"),
        (_MATCH, "self.match[peer] = max(self.match[peer], min(index, self.last))"),
    ),
    "match-is-own-length": ("match-index", (_MATCH, "self.match[peer] = self.last")),
    "sorts-indexes-as-text": (
        "match-index",
        (
            "stored = 1 + sum(each >= index for each in self.match.values())",
            "stored = 5 * (sorted([self.last, *self.match.values()], key=str)[2] >= index)",
        ),
    ),
    "no-self-vote": ("self-vote", ("self.voted_for = self.name", "self.voted_for = None")),
    "append-clears-vote": ("keep-vote", (_FOLLOW, f"{_FOLLOW}; self.voted_for = None")),
    "leads-after-vote-request": ("step-down", _keeps_leading("request_vote")),
    "leads-after-rejection": ("step-down", _keeps_leading("appended")),
    "leads-after-refusing-vote": (
        "step-down",
        _keeps_leading("request_vote"),
        ("self.voted_for = candidate", 'self.voted_for, self.role = candidate, "follower"'),
    ),
    "keeps-pending-by-index": (
        "replaced-entry",
        ('self.pending[request["MID"]] = request', "self.pending[self.last] = request"),
        ('self.pending.pop(entry.get("MID"), None)', 'self.role == "leader" and self.pending.pop(self.applied + 1, 0)'),
    ),
    "credits-last-lagging-peer": (
        "commit-before-reply",
        (
            "        before = self.next[peer]\n",
            "        if message['success']:\n"
            "            peer = max((each for each in self.others if self.match[each] < index), default=peer)\n"
            "        before = self.next[peer]\n",
        ),
    ),
    "keeps-old-vote": ("self-vote", ("self.voted_for = self.name", "pass")),
    "accepted-append-clears-vote": ("keep-vote", ("checked = prev", "self.voted_for = None; checked = prev")),
    "match-counts-entries": (
        "duplicate-acks",
        (_MATCH, "self.match[peer] = min(self.next[peer] - 1 + message['count'], self.last)"),
        ("success=True,", "success=True, count=len(entries),"),
    ),
    "overwrites-without-deleting": ("log-matching", ("del self.log[index:]", "self.log[index] = entry")),
    "keeps-old-votes": (
        "stale-votes",
        ("self.votes = {self.name}", "self.votes = {self.name, *(self.votes if self.was_candidate else ())}"),
        ('self.role = "candidate"', 'self.was_candidate, self.role = self.role == "candidate", "candidate"'),
    ),
    "commits-to-own-length": ("follower-commit", (_COMMIT, 'self.commit = min(message["commit"], self.last)')),
    "commits-before-check": (
        "heartbeat-check",
        (_CHECK, f'self.commit = max(self.commit, min(message["commit"], prev, self.last))\n        {_CHECK}'),
    ),
    "votes-by-term-or-length": ("election-restriction", ('message["last_term"] == last_term and ', "")),
    "votes-by-current-term": ("election-restriction", ('last_term=self.log[-1]["term"]', "last_term=self.term")),
    "votes-by-commit-index": (
        "election-restriction",
        ('last=self.last, last_term=self.log[-1]["term"]', "last=self.commit, last_term=0"),
        ("is_free and is_up_to_date", 'is_free and message["last"] >= self.commit'),
    ),
    "first-entry-counts": (
        "first-entry",
        ("dict.fromkeys(self.others, 0)\n        self.log", "dict.fromkeys(self.others, 1)\n        self.log"),
        ("self.next[peer] = self.match[peer] + 1", "self.next[peer] = index + 1"),
    ),
    "records-refused-candidate": ("one-vote", ("if granted:", "if True:")),
    "follower-applies-on-append": (
        "apply-committed",
        ("self.log.append(entry)", "self.log.append(entry); self.execute(entry)"),
    ),
    "leader-applies-on-append": (
        "apply-committed",
        (
            'self.pending[request["MID"]] = request',
            'self.execute(self.log[-1]); self.pending[request["MID"]] = request',
        ),
    ),
    "appends-entries-again": ("delayed-append", ("if index > self.last:", "if True:")),
    "forgets-log": ("durable-log", ('self.log = saved["log"]', "pass")),
    "forgets-vote": ("durable-vote", ('self.voted_for = saved["voted_for"]', "pass")),
    "term-from-log": ("durable-term", ('self.term = saved["term"]', 'self.term = saved["log"][-1]["term"]')),
    "saves-committed-entries": ("durable-log", (_SAVE, _SAVE.replace("self.log", "self.log[: self.commit + 1]"))),
    "leader-saves-nothing": ("durable-log", (_SAVE, f'self.role == "leader" or {_SAVE}')),
    "saves-term-with-vote": (
        "durable-term",
        (_SAVE, _SAVE.replace("self.term", 'self.term if self.voted_for else self.disk.read().get("term", 0)')),
    ),
}

_OUTDATED = 'if message["term"] < self.term:'
_HEARD = f"{_FOLLOW}\n        self.restart_timer()"
_TIMER_FOR_ROLE = 'if self.role == "leader":\n            self.send_heartbeats()\n        else:'

OTHER_MISTAKES = {
    # Mistakes that have no rule of their own, or cause no wrong reply.
    # name: a rule that must fail, words of its hint, and pairs of correct and wrong text
    "two-votes-win": (
        "self-vote",
        "a majority is 3 of 5",
        ("len(self.votes) >= self.majority", "len(self.votes) >= 2"),
    ),
    "commit-stops-at-old-term": (
        "match-index",
        "Its commit index stays at",
        (
            "stored = 1 + sum(",
            'if self.log[index]["term"] != self.term:\n                break\n            stored = 1 + sum(',
        ),
    ),
    "sorts-followers-as-text": (
        "match-index",
        "Sort indexes as numbers",
        (
            "stored = 1 + sum(each >= index for each in self.match.values())",
            "stored = 5 * (sorted(self.match.values(), key=str)[2] >= index)",
        ),
    ),
    "vote-needs-term-and-length": (
        "stale-acks",
        "compares the logs wrongly",
        (
            'message["last_term"] > last_term or is_as_long',
            'message["last_term"] >= last_term and message["last"] >= self.last',
        ),
    ),
    "prev-term-is-current-term": (
        "failover",
        "prevLogTerm",
        ('"prev_term": self.log[prev]["term"]', '"prev_term": self.term * (prev > 0)'),
        ("self.next[peer] -= 1", "self.next[peer] = max(before - 1, 2)"),
    ),
    "log-comparison-reversed": (
        "election-restriction",
        "had not received the log entry",
        ('message["last"] >= self.last', 'message["last"] <= self.last'),
        ('message["last_term"] > last_term', 'message["last_term"] < last_term'),
    ),
    "appends-after-rejecting": (
        "log-matching",
        "Reject AppendEntries unless",
        (
            "index=prev)\n            return\n        for index",
            "index=prev)\n        if prev > self.last:\n            return\n        for index",
        ),
    ),
    "match-is-next-index": (
        "match-index",
        "Set matchIndex to",
        (_MATCH, "self.match[peer] = self.next[peer] - 1"),
        ('self.send(peer, "append",', 'self.next[peer] += len(fields["entries"])\n        self.send(peer, "append",'),
        (
            "elif index == before - 1:\n            self.next[peer] -= 1",
            "else:\n            self.next[peer] = max(index, 1)",
        ),
    ),
    "campaigns-only-once": (
        "commit-before-reply",
        "campaigns whenever its election timer expires",
        (
            _TIMER_FOR_ROLE,
            _TIMER_FOR_ROLE.replace(
                "else:", 'elif self.role == "candidate":\n            self.restart_timer()\n        else:'
            ),
        ),
    ),
    "reads-beyond-the-log": ("catch-up", "", ("prev > self.last or ", "")),
    "leader-times-out": (
        "election",
        "The leader's own election timer",
        (
            'if self.role == "leader":\n            self.send_heartbeats()',
            'if self.role == "leader" and self.now < self.deadline:\n            self.send_heartbeats()',
        ),
        ("self.term += 1", "self.term, self.deadline = self.term + 1, self.now + self.election_timeout()"),
    ),
    "every-request-restarts-timer": (
        "vote-timer",
        "when you grant a vote",
        ("if granted:", "self.restart_timer()\n        if granted:"),
    ),
    "old-leader-restarts-timer": (
        "stale-timer",
        "Compare the terms first",
        (_OUTDATED, f"{_OUTDATED}\n            self.restart_timer()"),
    ),
    "rejection-keeps-timer": (
        "rejection-timer",
        "before the consistency check",
        (_HEARD, _FOLLOW),
        ("checked = prev", "self.restart_timer(); checked = prev"),
    ),
    "candidate-ignores-leader": (
        "lost-election",
        "becomes a follower",
        (_OUTDATED, f'{_OUTDATED[:-1]} or self.role == "candidate":'),
    ),
    "votes-before-clearing": (
        "new-term-vote",
        "clear votedFor first",
        ('if "term" in message:', 'self.old_vote = self.voted_for\n        if "term" in message:'),
        ("self.voted_for is None or self.voted_for == candidate", "self.old_vote in {None, candidate}"),
    ),
    "ignores-term-of-replies": (
        "reply-term",
        "also that of a reply",
        ('if "term" in message:', 'if message["type"] in {"append", "request_vote"}:'),
    ),
}

INVISIBLE_MISTAKES = {
    # The manual lists these: no test can give them a cost. name: pairs of correct and wrong text
    "stays-candidate": ((_FOLLOW, 'self.leader = message["src"]'),),
    "draws-timeout-once": (
        ("else self.election_timeout())", "else self.drawn)"),
        ("self.restore(self.disk.read())", "self.drawn = self.election_timeout(); self.restore(self.disk.read())"),
    ),
    "match-starts-at-own-length": (
        ("dict.fromkeys(self.others, 0)\n        self.log", "dict.fromkeys(self.others, self.last)\n        self.log"),
        ("self.next[peer] = self.match[peer] + 1", "self.next[peer] = index + 1"),
    ),
}

_NUMBERS = (
    *("self.last", "self.term", "self.commit", "self.applied", "self.majority", "self.match[peer]"),
    *("prev", "index", "checked", "last_term", "message['commit']", "message['term']", "saved['term']"),
    "self.log[-1]['term']",
)
"""Expressions that are made wrong by one. In a comparison only one side is changed, which covers `<` for `<=`."""


def design_of(source):
    """Return the replica class that a source text defines."""
    names = {"__name__": "mutant"}
    exec(compile(source, "figure_2.py", "exec"), names)
    return names["Figure2"]


def mistaken(name):
    """Return the replica class that makes one of the listed mistakes."""
    source = SOURCE
    for correct, wrong in (
        each for each in (MISTAKES | OTHER_MISTAKES | INVISIBLE_MISTAKES)[name] if isinstance(each, tuple)
    ):
        assert source.count(correct) == 1, correct
        source = source.replace(correct, wrong)
    return design_of(source)


def systematic():
    """Return the source of each mutant, by a name such as `campaign: self.term += 1 -> pass`."""
    lines = SOURCE.splitlines(keepends=True)
    first, last = (
        next(number for number, line in enumerate(lines) if mark in line)
        for mark in ("# The rules of Figure 2.", "# The end of the rules.")
    )
    found = {}
    for method in ast.walk(ast.parse(SOURCE)):
        if isinstance(method, ast.FunctionDef) and first < method.lineno < last:
            for node, wrong in _changes(method):
                line = lines[node.lineno - 1]
                changed = line[: node.col_offset] + wrong + line[node.end_col_offset :]
                source = "".join([*lines[: node.lineno - 1], changed, *lines[node.lineno :]])
                found[f"{method.name}: {line.strip()} -> {changed.strip()}"] = source
    return found


def _changes(node):
    """Yield each part of a syntax tree with each wrong text for it."""
    if isinstance(node, ast.Assign | ast.AugAssign | ast.Delete | ast.Expr | ast.Return):
        target = node.targets[0] if isinstance(node, ast.Assign) else None
        if target is None or "self." in ast.unparse(target):  # without a local variable, the method only crashes
            yield node, "pass"
    if isinstance(node, ast.If) and not isinstance(node.test, ast.BoolOp):
        yield node.test, "True"
    if isinstance(node, ast.BoolOp):
        yield from ((each, str(isinstance(node.op, ast.And))) for each in node.values)
    if isinstance(node, ast.Call) and ast.unparse(node.func) in {"min", "max"}:
        yield from ((node, ast.unparse(each)) for each in node.args)
    if isinstance(node, ast.Constant) and type(node.value) is int:
        yield from ((node, str(node.value + each)) for each in (1, -1))
    elif isinstance(node, ast.expr) and ast.unparse(node) in _NUMBERS:
        if isinstance(node.ctx, ast.Load):
            yield from ((node, f"({ast.unparse(node)} {each})") for each in ("+ 1", "- 1"))
    else:
        for child in _operands(node):
            yield from _changes(child)


def _operands(node):
    """Return the children to change, leaving out those whose change would only repeat that of a sibling."""
    if isinstance(node, ast.Compare | ast.BinOp):
        left, right = node.left, node.comparators[0] if isinstance(node, ast.Compare) else node.right
        if ast.unparse(right) in _NUMBERS or isinstance(right, ast.Constant):
            return [right] if ast.unparse(left) in _NUMBERS else [left, right]
    return ast.iter_child_nodes(node)


if __name__ == "__main__":
    serve(mistaken(sys.argv.pop(1).removeprefix("--mistake=")))
