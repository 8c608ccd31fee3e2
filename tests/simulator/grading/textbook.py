"""Raft as in Figure 2: no pre-vote or no-op, reads through the log, batches, empty heartbeats, redirects, plain JSON.

A bug is named after the rule that it breaks.
"""

from tests.simulator.grading.base import EVERYBODY, NOBODY, Replica, serve

BUGS = (
    "commit-before-reply",
    "catch-up",
    "election-restriction",
    "one-vote",
    "log-matching",
    "stale-leader",
    "replaced-entry",
    "confirmed-reads",
    "duplicate-votes",
    "duplicate-acks",
    "stale-votes",
    "stale-acks",
    "delayed-append",
    "follower-commit",
    "figure-8",
)


class Textbook(Replica):
    """Options: `timer-first`, `no-op`, `batch=N`, `forward` (followers relay requests), `silent` (no refusals),
    `quiet` (no reply to a heartbeat that fits), `forgetful` (a deposed leader redirects its pending requests), `rewind`
    (nextIndex steps back to 1), and `sloppy` (a deposed leader still names itself).
    """

    SWITCHES = frozenset(
        {*BUGS, "timer-first", "no-op", "batch", "forward", "silent", "quiet", "forgetful", "rewind", "sloppy"}
        | {"votes-by-length", "small-majority", "no-failover", "crash"}
    )

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.role, self.term, self.voted_for, self.votes = "follower", 0, None, []
        self.log, self.commit, self.data = [{"term": 0}], 0, {}
        self.pending = {}
        self.batch = int(self.switches.get("batch", 200))

    def tick(self):
        if self.role == "leader":
            self.due = self.now + self.timeout / 4
            for peer in self.others:
                self.append_to(peer, 0)
        elif self.has("no-failover") and self.log[1:]:
            self.due = self.now + self.election_timeout()
        else:
            self.role, self.term, self.voted_for, self.votes = "candidate", self.term + 1, self.name, [self.name]
            self.forget_leader()
            self.due = self.now + self.election_timeout()
            self.send(EVERYBODY, "RequestVote", term=self.term, last=[self.log[-1]["term"], len(self.log)])

    def forget_leader(self):
        self.leader = self.leader if self.has("sloppy") else NOBODY

    def receive(self, message):
        if message.get("term", 0) > self.term:
            if self.role == "leader":
                self.due = self.now + self.election_timeout()
            self.role, self.term, self.voted_for = "follower", message["term"], None
            self.forget_leader()
            while self.has("forgetful") and self.pending:
                self.reply(self.pending.popitem()[1], "redirect")
        getattr(self, "on_" + message["type"].lower())(message)

    def on_requestvote(self, message):
        mine = [self.log[-1]["term"], len(self.log)]
        is_current = message["last"][1] >= mine[1] if self.has("votes-by-length") else message["last"] >= mine
        is_free = self.voted_for in {None, message["src"]} or self.has("one-vote")
        granted = message["term"] == self.term and is_free and (is_current or self.has("election-restriction"))
        if granted:
            self.voted_for, self.due = message["src"], self.now + self.election_timeout()
        if granted or not self.has("silent"):
            self.send(message["src"], "Vote", term=self.term, granted=granted)

    def on_vote(self, message):
        if self.role != "candidate" or not message["granted"]:
            return
        if message["term"] == self.term or self.has("stale-votes"):
            self.votes.append(message["src"])
        if len(self.votes if self.has("duplicate-votes") else set(self.votes)) >= self.majority:
            self.role, self.leader, self.acks = "leader", self.name, {}
            self.next, self.match = dict.fromkeys(self.others, len(self.log)), dict.fromkeys(self.others, 0)
            if self.has("no-op"):
                self.log.append({"term": self.term})
            self.tick()

    def append_to(self, peer, count):
        prev = self.next[peer] - 1
        entries = self.log[prev + 1 : prev + 1 + count]
        fields = {"prev": prev, "prevTerm": self.log[prev]["term"], "entries": entries, "commit": self.commit}
        self.send(peer, "AppendEntries", term=self.term, last=len(self.log) - 1, **fields)

    def on_appendentries(self, message):
        prev, entries = message["prev"], message["entries"]
        if message["term"] < self.term and not self.has("stale-leader"):
            self.send(message["src"], "Appended", term=self.term, success=False, index=prev, count=0)
            return
        self.role, self.leader, self.due = "follower", message["src"], self.now + self.election_timeout()
        fits = prev < len(self.log) and (self.log[prev]["term"] == message["prevTerm"] or self.has("log-matching"))
        if fits:
            if self.has("delayed-append"):
                del self.log[prev + 1 :]
            for index, entry in enumerate(entries, prev + 1):
                if index >= len(self.log) or self.log[index]["term"] != entry["term"]:
                    self.log[index:] = [entry]
            checked = len(self.log) - 1 if self.has("follower-commit") else prev + len(entries)
            self.apply(min(message["commit"], checked))
            if self.has("quiet") and not entries and message["last"] == prev:
                return
        index = prev + len(entries) if fits else min(prev, len(self.log))
        self.send(message["src"], "Appended", term=self.term, success=fits, index=index, count=len(entries))

    def on_appended(self, message):
        peer, index = message["src"], message["index"]
        if self.role != "leader" or (message["term"] != self.term and not self.has("stale-acks")):
            return
        if not message["success"]:
            if not self.has("catch-up"):
                self.next[peer] = max(0 if self.has("rewind") else min(index, self.next[peer]), self.match[peer] + 1)
                self.append_to(peer, self.batch)
            return
        is_news = index > self.match[peer] or not message["count"]
        self.match[peer] = max(self.match[peer], min(index, len(self.log) - 1))
        self.next[peer] = self.match[peer] + 1
        self.acks[index] = self.acks.get(index, 1) + bool(message["count"])
        stored = sorted([len(self.log) - 1, *self.match.values()])[self.has("small-majority") - self.majority]
        if self.has("duplicate-acks") and self.acks[index] >= self.majority:
            stored = max(stored, index)
        if self.log[stored]["term"] == self.term or self.has("figure-8"):
            self.apply(stored)
        if self.next[peer] < len(self.log) and is_news:
            self.append_to(peer, self.batch)

    def apply(self, commit):
        while self.commit < commit:
            self.commit += 1
            entry, request = self.log[self.commit], self.pending.pop(self.commit, None)
            if "value" in entry:
                self.data[entry["key"]] = entry["value"]
            if request and (request["MID"] == entry.get("MID") or self.has("replaced-entry")):
                self.reply(request, "ok", value=self.data.get(request["key"], ""))

    def on_forward(self, message):
        if self.role == "leader":
            self.on_put(message["request"])

    def on_get(self, request):
        if self.has("crash"):
            raise KeyError(request["key"])
        if self.role == "leader" and self.has("confirmed-reads"):
            self.reply(request, "ok", value=self.data.get(request["key"], ""))
        else:
            self.on_put(request)

    def on_put(self, request):
        if self.role != "leader":
            if self.has("forward") and self.leader not in {NOBODY, self.name}:
                self.send(self.leader, "Forward", request=request)
            else:
                self.reply(request, "redirect")
            return
        self.log.append({"term": self.term, **{key: request[key] for key in ("MID", "key", "value") if key in request}})
        if request["type"] == "put" and self.has("commit-before-reply"):
            self.reply(request, "ok")
        else:
            self.pending[len(self.log) - 1] = request
        for peer in self.others:
            if self.next[peer] == len(self.log) - 1:
                self.append_to(peer, self.batch)


if __name__ == "__main__":
    serve(Textbook)
