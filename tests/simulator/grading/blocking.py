"""Figure 2 in a process that checks its timers only after a blocking read."""

import math

from tests.simulator.grading.figure_2 import Figure2


class BlockingRead(Figure2):
    """Wakes only for a datagram."""

    deadline = 0.0

    def step(self, now, payload):
        if payload is not None:
            self.due = self.deadline
        sent = super().step(now, payload)
        self.deadline, self.due = self.due, math.inf
        return sent
