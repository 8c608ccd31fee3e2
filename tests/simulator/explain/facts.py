"""Records the replicas' logs and elections, and checks the simulator's explanations against them."""

import re
from collections import defaultdict
from itertools import count

from simulator.clients.clients import Clients
from simulator.scenarios.config import Tests
from simulator.scenarios.events import KillLeader, PartEasy, PartEnd, PartHard, PartLeader
from tests.simulator.explain.virtual_run import FEW_MESSAGES, short

_STRICT = Tests(
    maximum_get_fail_fraction=0.0,
    maximum_put_fail_fraction=0.0,
    maximum_get_generation_fail_fraction=1.0,
    maximum_appends_batched_fraction=FEW_MESSAGES,
)
_COMMON = {"tests": _STRICT, "max_packets": 3000, "shared_keys": 2, "end_wait": 1.0}
SCENARIOS = (
    short(PartEasy(time=0.3), KillLeader(time=2), PartEnd(time=2.1), replicas=3, **_COMMON),
    short(PartLeader(time=1), PartEnd(time=3.5), PartHard(time=4), drops=0.15, **_COMMON),
)
_TYPED = ("a", "term", "é", 'say "hi"', "0001", "put", "true", "x\\y", "append", "leader")


def type_values(monkeypatch):
    """Make the clients write short words and numbers instead of random text."""
    texts = (_TYPED[n // 3] if n % 3 == 0 and n < 3 * len(_TYPED) else str(n) for n in count())
    monkeypatch.setattr(Clients, "_text", lambda *_: next(texts))


class Facts:
    """The replicas' logs and roles over a run."""

    def __init__(self, replicas):
        self.majority = replicas // 2 + 1
        self.stored = defaultdict(dict)
        """The time at which each value entered each replica's log."""
        self.received = defaultdict(set)
        """The replicas that received each value in a log entry."""
        self.elected = {}
        """The values in each new leader's log, keyed by (leader, term)."""
        self.voters = defaultdict(set)
        self.acknowledged = {}
        self._values = {}

    def note(self, replica, message, sent):
        """Note a replica's state after it has handled a message."""
        for entry in message.get("entries", ()):
            if entry.get("value"):
                self.received[entry["value"]].add(replica.name)
        if message.get("granted"):
            self.voters[replica.name, message["term"]].add(message["src"])
        if message.get("type") == "put":
            self._values[message["MID"]] = message["value"]
        log = [each["value"] for each in replica.log if each.get("value")]
        for value in log:
            self.stored[value].setdefault(replica.name, replica.now)
        if replica.role == "leader":
            self.elected.setdefault((replica.name, replica.term), log)
        for reply in sent:
            if reply["type"] == "ok" and reply["MID"] in self._values:
                self.acknowledged.setdefault(self._values[reply["MID"]], replica.now)

    def statements(self, explanation):
        """Yield (statement, is_true) for each checkable statement of an explanation."""
        text = "\n".join(explanation.lines)
        asked = re.search(r"to write '(.*)' \(MID", text)
        holders = self._of(self.stored, asked[1]) if asked else {}
        truths = {
            r"by then (.*) had received '(.*)', \d": self._had_received,
            r"  ([\d, and]+) get '(.*?)'(?: from \d+)?\n": self._got,
            r"(\d{4}) had received '(.*)', but": lambda name, value: name in self._of(self.stored, value),
            r"Hint: (\d{4}) was elected without '(.*)' in": lambda name, value: any(
                leader == name and not self._of(dict.fromkeys(log, True), value)
                for (leader, _), log in self.elected.items()
            ),
            r"(\d{4}) sen[td]s? '(.*)' to no other": lambda name, value: set(self._of(self.stored, value)) <= {name},
            r"(\d{4}) leads in term (\d+)": lambda name, term: (name, int(term)) in self.elected,
            r"(\d{4}) led in term (\d+) with no vote": lambda name, term: (
                len(self.voters[name, int(term)]) + 1 < self.majority
            ),
            r"a majority replied|have the write": lambda: len(holders) >= self.majority,
            r"only (\d) of \d replicas got": lambda number: len(holders) <= int(number),
            r"no replica requests votes": lambda: len(self.voters) <= len(self.elected),
            r"Unless your replica encodes": lambda: not any(self.received.values()),
        }
        for pattern, is_true in truths.items():
            for found in re.finditer(pattern, text):
                yield found[0], is_true(*found.groups())

    def _got(self, names, value):
        return set(re.findall(r"\d{4}", names)) <= {*self._of(self.received, value), *self._of(self.stored, value)}

    def _had_received(self, names, value):
        until = self._of(self.acknowledged, value)
        return self._got(names, value) and all(
            name in names for name, at in self._of(self.stored, value).items() if at < until
        )

    @staticmethod
    def _of(table, shown):
        return next((each for value, each in table.items() if shown in {value, f"{value[:8]}…"}), {})
