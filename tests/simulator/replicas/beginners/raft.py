"""A small, correct Raft: it elects, compares logs, and commits reads as well as writes on a majority."""

from tests.simulator.replicas.beginners.replica import EVERYBODY, NOBODY, Message, Replica, run

HEARTBEAT_S = 0.1
ELECTION_S = 0.4
PATIENCE_S = 2.0
"""Maximum delay with which the other replicas start."""


class Raft(Replica):
    """Every request becomes an entry of the log, and is answered when that is committed."""

    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        self.role = "follower"
        self.term = 0
        self.voted_for: object = None
        self.votes: set[object] = set()
        self.log: list[Message] = []
        self.committed = 0
        self.applied = 0
        self.values: dict[object, object] = {}
        self.match: dict[str, int] = {}
        self.held: list[Message] = []
        """Requests of clients that are redirected when the leader is heard."""
        self.open: dict[int, Message] = {}
        """Requests by the index of their entries."""
        self.due = self.now + PATIENCE_S + self.rng.random()

    def take(self, message: Message) -> None:
        if "term" in message and int(message["term"]) > self.term:
            self.hear_of_newer_term(int(message["term"]))
        match message["type"]:
            case "request_vote":
                self.vote(message)
            case "vote":
                self.count_vote(message)
            case "append":
                self.store(message)
            case "appended":
                self.count_copy(message)
            case "get" | "put" if self.role == "leader":
                self.serve(message)
            case "get" | "put":
                self.hold(message)

    def tick(self) -> None:
        if self.role == "leader":
            self.replicate()
        else:
            self.campaign()

    # Terms and votes.

    def hear_of_newer_term(self, term: int) -> None:
        """Follow, in the newer term."""
        self.term, self.voted_for, self.leader = term, None, NOBODY
        if self.role == "leader":
            self.wait_for_leader()
        self.role = "follower"
        for request in self.open.values():
            self.answer(request, "fail")
        self.open.clear()

    def wait_for_leader(self) -> None:
        self.due = self.now + ELECTION_S * (1 + self.rng.random())

    def campaign(self) -> None:
        """Ask for votes in a new term."""
        self.wait_for_leader()
        self.term += 1
        self.role, self.leader, self.voted_for, self.votes = "candidate", NOBODY, self.name, {self.name}
        self.send(EVERYBODY, "request_vote", term=self.term, last_index=len(self.log), last_term=self.last_term())

    def last_term(self) -> int:
        return int(self.log[-1]["term"]) if self.log else 0

    def may_have_vote(self, message: Message) -> bool:
        is_free = self.voted_for in {None, message["src"]}
        return message["term"] == self.term and is_free and self.has_my_log(message)

    def has_my_log(self, message: Message) -> bool:
        return (message["last_term"], message["last_index"]) >= (self.last_term(), len(self.log))

    def vote(self, message: Message) -> None:
        granted = self.may_have_vote(message)
        if granted:
            self.voted_for = message["src"]
            self.wait_for_leader()
        self.send(message["src"], "vote", term=self.term, granted=granted)

    def count_vote(self, message: Message) -> None:
        if self.role == "candidate" and message["term"] == self.term and message["granted"]:
            self.votes.add(message["src"])
            if len(self.votes) >= self.majority:
                self.lead()

    def lead(self) -> None:
        """Begin with an empty entry, which commits those of earlier terms."""
        self.role, self.leader = "leader", self.name
        self.match = dict.fromkeys(self.others, 0)
        self.sent = dict.fromkeys(self.others, len(self.log))
        self.log.append({"term": self.term})
        held, self.held = self.held, []
        for request in held:
            self.serve(request)
        self.replicate()

    # The log.

    def replicate(self) -> None:
        """Send each follower the entries that it is known to lack."""
        self.due = self.now + HEARTBEAT_S
        for other in self.others:
            self.append_to(other)

    def append_to(self, other: str) -> None:
        before = self.sent[other]
        before_term = self.log[before - 1]["term"] if before else 0
        entries = self.log[before : before + 50]
        self.send(
            other, "append", term=self.term, prev=before, prev_term=before_term, entries=entries, commit=self.committed
        )

    def store(self, message: Message) -> None:
        """Take the leader's entries where they fit."""
        if message["term"] != self.term:
            self.send(message["src"], "appended", term=self.term, success=False, match=0)
            return
        self.role, self.leader = "follower", str(message["src"])
        self.wait_for_leader()
        self.redirect_held()
        before, entries = int(message["prev"]), list(message["entries"])
        fits = before <= len(self.log) and (before == 0 or self.log[before - 1]["term"] == message["prev_term"])
        if fits:
            self.overwrite(before, entries)
            self.apply(min(int(message["commit"]), before + len(entries)))
        self.send(
            message["src"], "appended", term=self.term, success=fits, match=before + len(entries) if fits else before
        )

    def overwrite(self, before: int, entries: list[Message]) -> None:
        for index, entry in enumerate(entries, before):
            if index < len(self.log) and self.log[index]["term"] != entry["term"]:
                del self.log[index:]
            if index >= len(self.log):
                self.log.append(entry)

    def count_copy(self, message: Message) -> None:
        """Commit what a majority has."""
        if self.role != "leader" or message["term"] != self.term:
            return
        other, match = str(message["src"]), int(message["match"])
        if not message["success"]:
            self.sent[other] = max(match - 10, 0)
            return
        self.match[other] = self.sent[other] = max(match, self.match[other])
        everywhere = sorted([len(self.log), *self.match.values()], reverse=True)[self.majority - 1]
        if everywhere and self.log[everywhere - 1]["term"] == self.term:
            self.apply(everywhere)

    def apply(self, committed: int) -> None:
        self.committed = max(self.committed, committed)
        while self.applied < self.committed:
            entry = self.log[self.applied]
            self.applied += 1
            if "value" in entry:
                self.values[entry["key"]] = entry["value"]
            if self.applied in self.open:
                self.done(self.open.pop(self.applied))

    # Clients.

    def hold(self, request: Message) -> None:
        """Hold a request until the leader is known to be alive."""
        self.held.append(request)

    def redirect_held(self) -> None:
        for request in self.held:
            self.answer(request, "redirect")
        self.held.clear()

    def serve(self, request: Message) -> None:
        """Answer when a majority has it."""
        value = {"value": request["value"]} if request["type"] == "put" else {}
        self.log.append({"term": self.term, "key": request["key"], **value})
        self.open[len(self.log)] = request
        self.replicate()

    def done(self, request: Message) -> None:
        """Reply to a committed request."""
        if request["type"] == "get":
            self.answer(request, "ok", value=self.values.get(request["key"], ""))
        else:
            self.answer(request, "ok")


if __name__ == "__main__":
    run(Raft)
