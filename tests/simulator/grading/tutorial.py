"""Figure 2 with the timing of the Raft in Maelstrom's tutorial, on which many Maelstrom nodes are based."""

from tests.simulator.grading.base import NOBODY
from tests.simulator.grading.figure_2 import Figure2


class TutorialTiming:
    """The leader replicates in a loop, and sends heartbeats only when it has sent nothing for half a timeout.

    So while one follower lags, the others get no heartbeats. A leader steps down after a timeout without any reply.
    """

    replicated_at = leads_until = 0.0

    def restart_timer(self):
        self.due = self.now + (self.timeout / 40 if self.role == "leader" else self.election_timeout())

    def step_down(self):
        self.role, self.leader = "follower", NOBODY
        self.restart_timer()

    def check_term(self, message):
        term = self.term
        super().check_term(message)
        if self.term > term and self.role == "follower":
            self.step_down()

    def lead(self):
        self.replicated_at, self.leads_until = float("-inf"), self.now + self.timeout
        super().lead()

    def send_heartbeats(self):
        if self.now > self.leads_until:
            self.step_down()
            return
        self.restart_timer()
        is_due = self.now - self.replicated_at > self.timeout / 2
        for peer in self.others:
            if is_due or self.next[peer] <= self.last:
                super().append_to(peer, len(self.log))
                self.replicated_at = self.now

    def append_to(self, peer, count):
        """Send nothing outside the loop."""

    def on_appended(self, message):
        if message["term"] == self.term:
            self.leads_until = self.now + self.timeout
        super().on_appended(message)


class Tutorial(TutorialTiming, Figure2):
    """The correct replica with this timing."""
