"""Figure 2 of the Raft paper, line by line and without planted bugs. `mutants.py` makes its mistakes."""

from tests.simulator.grading.base import EVERYBODY, NOBODY, Replica, serve


class Figure2(Replica):
    """Options: `no-op`, `empty-heartbeats`, `batch=N` and `timer-first`. Reads go through the log."""

    SWITCHES = frozenset({"no-op", "empty-heartbeats", "batch", "timer-first"})

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.term, self.voted_for, self.log = 0, None, [{"term": 0}]
        self.commit, self.applied, self.data, self.pending = 0, 0, {}, {}
        self.role, self.votes = "follower", set()
        self.next, self.match = dict.fromkeys(self.others, 1), dict.fromkeys(self.others, 0)
        self.batch = int(self.switches.get("batch", 40))
        self.restore(self.disk.read())

    @property
    def last(self):
        return len(self.log) - 1

    def restart_timer(self):
        self.due = self.now + (self.timeout / 4 if self.role == "leader" else self.election_timeout())

    def step(self, now, payload):
        sent = super().step(now, payload)
        self.disk.write({"term": self.term, "voted_for": self.voted_for, "log": self.log})
        return sent

    def send(self, dst, kind, **fields):
        if self.leader == self.name and self.role != "leader":
            self.leader = NOBODY
        super().send(dst, kind, **fields)

    def tick(self):
        if self.role == "leader":
            self.send_heartbeats()
        else:
            self.campaign()

    def send_heartbeats(self):
        self.restart_timer()
        for peer in self.others:
            self.append_to(peer, 0 if self.has("empty-heartbeats") else self.batch)

    def receive(self, message):
        if "term" in message:
            self.check_term(message)
        getattr(self, "on_" + message["type"])(message)
        self.apply()

    def on_get(self, request):
        self.on_put(request)

    def on_put(self, request):
        if self.role != "leader":
            self.reply(request, "redirect")
            return
        fields = {key: request[key] for key in ("MID", "key", "value", "expected") if key in request}
        self.log.append({"term": self.term, **fields})
        self.pending[request["MID"]] = request
        for peer in self.others:
            if self.next[peer] == self.last:
                self.append_to(peer, self.batch)

    def execute(self, entry):
        is_rejected = "expected" in entry and self.data.get(entry["key"]) != entry["expected"]
        if "value" in entry and not is_rejected:
            self.data[entry["key"]] = entry["value"]
        if request := self.pending.pop(entry.get("MID"), None):
            self.reply(request, "fail" if is_rejected else "ok", value=self.data.get(request["key"], ""))

    # The rules of Figure 2. Every method from here on is mutated.

    def restore(self, saved):
        if saved:
            self.term = saved["term"]
            self.voted_for = saved["voted_for"]
            self.log = saved["log"]

    def check_term(self, message):
        if message["term"] > self.term:
            self.term = message["term"]
            self.voted_for = None
            self.role = "follower"

    def apply(self):
        for index in range(self.applied + 1, self.commit + 1):
            self.execute(self.log[index])
            self.applied = index

    def campaign(self):
        self.role = "candidate"
        self.term += 1
        self.voted_for = self.name
        self.votes = {self.name}
        self.restart_timer()
        self.send(EVERYBODY, "request_vote", term=self.term, last=self.last, last_term=self.log[-1]["term"])

    def on_request_vote(self, message):
        candidate, last_term = message["src"], self.log[-1]["term"]
        is_free = self.voted_for is None or self.voted_for == candidate
        is_as_long = message["last_term"] == last_term and message["last"] >= self.last
        is_up_to_date = message["last_term"] > last_term or is_as_long
        granted = message["term"] >= self.term and is_free and is_up_to_date
        if granted:
            self.voted_for = candidate
            self.restart_timer()
        self.send(candidate, "vote", term=self.term, granted=granted)

    def on_vote(self, message):
        if self.role == "candidate" and message["term"] == self.term and message["granted"]:
            self.votes.add(message["src"])
            if len(self.votes) >= self.majority:
                self.lead()

    def lead(self):
        self.role, self.leader = "leader", self.name
        self.next = dict.fromkeys(self.others, self.last + 1)
        self.match = dict.fromkeys(self.others, 0)
        self.log += [{"term": self.term}] * self.has("no-op")
        self.send_heartbeats()

    def append_to(self, peer, count):
        prev = self.next[peer] - 1
        fields = {"prev": prev, "prev_term": self.log[prev]["term"], "entries": self.log[prev + 1 :][:count]}
        self.send(peer, "append", term=self.term, commit=self.commit, **fields)

    def on_append(self, message):
        prev, entries = message["prev"], message["entries"]
        if message["term"] < self.term:
            self.send(message["src"], "appended", term=self.term, success=False, index=prev)
            return
        self.role, self.leader = "follower", message["src"]
        self.restart_timer()
        if prev > self.last or self.log[prev]["term"] != message["prev_term"]:
            self.send(message["src"], "appended", term=self.term, success=False, index=prev)
            return
        for index, entry in enumerate(entries, prev + 1):
            if index <= self.last and self.log[index]["term"] != entry["term"]:
                del self.log[index:]
            if index > self.last:
                self.log.append(entry)
        checked = prev + len(entries)
        if message["commit"] > self.commit:
            self.commit = min(message["commit"], checked)
        self.send(message["src"], "appended", term=self.term, success=True, index=checked)

    def on_appended(self, message):
        peer, index = message["src"], message["index"]
        if self.role != "leader" or message["term"] != self.term:
            return
        before = self.next[peer]
        if message["success"]:
            self.match[peer] = max(self.match[peer], index)
            self.next[peer] = self.match[peer] + 1
            self.advance_commit()
        elif index == before - 1:
            self.next[peer] -= 1
        self.send_more(message, before)

    def advance_commit(self):
        for index in range(self.commit + 1, len(self.log)):
            stored = 1 + sum(each >= index for each in self.match.values())
            if stored >= self.majority and self.log[index]["term"] == self.term:
                self.commit = index

    # The end of the rules.

    def send_more(self, reply, before):
        peer = reply["src"]
        has_moved, was_heartbeat = self.next[peer] != before, reply["index"] == before - 1
        if self.next[peer] <= self.last and (has_moved or (was_heartbeat and self.has("empty-heartbeats"))):
            self.append_to(peer, self.batch)


if __name__ == "__main__":
    serve(Figure2)
