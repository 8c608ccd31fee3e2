"""Raft as in the thesis: pre-vote, check-quorum, a no-op, ReadIndex, and one entry per message.

Requests are buffered until a leader is heard. All messages between replicas have one type and are compressed. A bug is
named after the rule that it breaks.
"""

import base64
import json
import zlib

from tests.simulator.grading.base import NOBODY, Replica, serve

BUGS = (
    "commit-before-reply",
    "catch-up",
    "election-restriction",
    "one-vote",
    "log-matching",
    "stale-leader",
    "confirmed-reads",
    "new-leader-reads",
    "duplicate-votes",
    "duplicate-acks",
    "stale-votes",
    "stale-acks",
    "delayed-append",
    "follower-commit",
    "figure-8",
)


class Thesis(Replica):
    """Options: `timer-first`, `lease`, `no-pre-vote`, `encrypt` (no value can be recognized in a message), and
    `typed` (each kind of message has its own type).
    """

    SWITCHES = frozenset({*BUGS, "timer-first", "lease", "no-pre-vote", "encrypt", "typed"})

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.role, self.term, self.voted_for, self.votes = "follower", 0, None, []
        self.log, self.commit, self.data = [[0, None]], 0, {}
        self.heard_at = self.now
        self.buffered, self.reads = [], []

    def scramble(self, data):
        return bytes(byte ^ 0x5A for byte in data) if self.has("encrypt") else data

    def tell(self, peer, what, **fields):
        body = zlib.compress(json.dumps({"what": what, "term": self.term, **fields}).encode())
        self.send(peer, what if self.has("typed") else "raft", body=base64.b64encode(self.scramble(body)).decode())

    def receive(self, message):
        if "MID" in message:
            self.on_request(message)
            return
        body = json.loads(zlib.decompress(self.scramble(base64.b64decode(message["body"]))))
        has_leader = self.role == "leader" or self.now < self.heard_at + self.timeout
        if body["what"] == "ask" and has_leader:
            return
        if body["term"] > self.term:
            self.term, self.voted_for = body["term"], None
            self.follow(NOBODY)
        getattr(self, "on_" + body["what"])(message["src"], body)

    def follow(self, leader):
        if self.role == "leader" or leader != NOBODY:
            self.due = self.now + self.election_timeout()
        self.role, self.leader = "follower", leader
        self.buffered += [request for request, _ in self.reads]
        self.reads = []
        while self.buffered and leader != NOBODY:
            self.reply(self.buffered.pop(), "redirect")

    def tick(self):
        if self.role != "leader":
            self.campaign(is_pre=not self.has("no-pre-vote"))
        elif self.now > max(self.confirmed_at(), self.elected_at) + 2 * self.timeout:
            self.follow(NOBODY)
        else:
            self.due = self.now + self.timeout / 4
            self.replicate()

    def campaign(self, *, is_pre):
        if not is_pre:
            self.term, self.voted_for = self.term + 1, self.name
        self.role, self.leader, self.votes = "pre-candidate" if is_pre else "candidate", NOBODY, [self.name]
        self.due = self.now + self.election_timeout()
        for peer in self.others:
            self.tell(peer, "ask", pre=is_pre, last_entry=[self.log[-1][0], len(self.log)])

    def on_ask(self, peer, body):
        is_current = body["last_entry"] >= [self.log[-1][0], len(self.log)] or self.has("election-restriction")
        is_free = body["pre"] or self.voted_for in {None, peer} or self.has("one-vote")
        granted = body["term"] == self.term and is_current and is_free
        if granted and not body["pre"]:
            self.voted_for, self.due = peer, self.now + self.election_timeout()
        self.tell(peer, "vote", pre=body["pre"], yes=granted)

    def on_vote(self, peer, body):
        if self.role != ("pre-candidate" if body["pre"] else "candidate") or not body["yes"]:
            return
        if body["term"] == self.term or (self.has("stale-votes") and not body["pre"]):
            self.votes.append(peer)
        if len(self.votes if self.has("duplicate-votes") and not body["pre"] else set(self.votes)) < self.majority:
            return
        if body["pre"]:
            self.campaign(is_pre=False)
            return
        self.role, self.leader, self.elected_at, self.acks = "leader", self.name, self.now, {}
        self.next, self.match = dict.fromkeys(self.others, len(self.log)), dict.fromkeys(self.others, 0)
        self.echoed = dict.fromkeys(self.others, float("-inf"))
        self.log.append([self.term, None])
        self.tick()
        while self.buffered:
            self.on_request(self.buffered.pop(0))

    def confirmed_at(self):
        """The latest time after which a majority has acknowledged this leader."""
        return sorted(self.echoed.values())[1 - self.majority]

    def replicate(self, *peers):
        for peer in peers or self.others:
            prev = self.next[peer] - 1
            fields = {"prev": [prev, self.log[prev][0]], "entry": self.log[prev + 1 : prev + 2], "commit": self.commit}
            self.tell(peer, "append", sent=self.now, **fields)

    def on_append(self, peer, body):
        (prev, prev_term), entry = body["prev"], body["entry"]
        if body["term"] < self.term and not self.has("stale-leader"):
            self.tell(peer, "appended", ok=False, index=0, prev=-1, sent=float("-inf"))
            return
        self.heard_at = self.now
        self.follow(peer)
        if prev >= len(self.log) or (self.log[prev][0] != prev_term and not self.has("log-matching")):
            start = len(self.log) if prev >= len(self.log) else prev
            while prev < len(self.log) and self.log[start - 1][0] == self.log[prev][0]:
                start -= 1
            self.tell(peer, "appended", ok=False, index=start, prev=prev, sent=body["sent"])
            return
        is_conflict = entry and prev + 1 < len(self.log) and self.log[prev + 1][0] != entry[0][0]
        if is_conflict or self.has("delayed-append") or prev + 1 == len(self.log):
            self.log[prev + 1 :] = entry
        self.apply(min(body["commit"], len(self.log) - 1 if self.has("follower-commit") else prev + len(entry)))
        self.tell(peer, "appended", ok=True, index=prev + len(entry), prev=prev, sent=body["sent"])

    def on_appended(self, peer, body):
        if self.role != "leader" or (body["term"] != self.term and not self.has("stale-acks")):
            return
        self.echoed[peer] = max(self.echoed[peer], body["sent"])
        index, is_expected = min(body["index"], len(self.log) - 1), body["prev"] == self.next[peer] - 1
        if body["ok"]:
            self.match[peer] = max(self.match[peer], index)
            self.next[peer] = max(self.next[peer], index + 1)
            self.acks[index] = self.acks.get(index, 1) + (index > body["prev"])
            stored = sorted(self.match.values())[1 - self.majority]
            if self.has("duplicate-acks") and self.acks[index] >= self.majority:
                stored = max(stored, index)
            if self.log[stored][0] == self.term or self.has("figure-8"):
                self.apply(stored)
        elif is_expected and not self.has("catch-up"):
            self.next[peer] = max(index, 1)
        if is_expected and body["prev"] != self.next[peer] - 1 and self.next[peer] < len(self.log):
            self.replicate(peer)
        self.serve_reads()

    def apply(self, commit):
        while self.commit < commit:
            self.commit += 1
            request = self.log[self.commit][1]
            if request:
                self.data[request["key"]] = request["value"]
                if request["dst"] == self.name and not self.has("commit-before-reply"):
                    self.reply(request, "ok")

    def on_request(self, request):
        if self.role != "leader":
            self.buffered.append(request)
        elif request["type"] == "put":
            self.log.append([self.term, {key: request[key] for key in ("src", "dst", "MID", "key", "value")}])
            if self.has("commit-before-reply"):
                self.reply(request, "ok")
            for peer in self.others:
                if self.next[peer] == len(self.log) - 1:
                    self.replicate(peer)
        else:
            self.reads.append((request, self.now - 0.9 * self.timeout * self.has("lease")))
            self.serve_reads()
            if self.reads:
                self.replicate()

    def serve_reads(self):
        if self.log[self.commit][0] != self.term and not self.has("new-leader-reads"):
            return
        while self.reads and (self.confirmed_at() >= self.reads[0][1] or self.has("confirmed-reads")):
            request, _ = self.reads.pop(0)
            self.reply(request, "ok", value=self.data.get(request["key"], ""))


if __name__ == "__main__":
    serve(Thesis)
