"""Transfers of leadership that cost more than they save (thesis §3.10)."""

from __future__ import annotations

from typing import Final

from simulator.scenarios.events import HandOver
from tests.mutants.mutant import Mutant

_ELECTION: Final = "actors/consensus/election.py"
_REQUESTS: Final = "actors/consensus/requests.py"
_TRANSFERRING: Final = "actors/consensus/leadership_transfer.py"

HANDOVERS: Final = (
    Mutant(
        name="lease-outlives-the-transfer",
        file=_TRANSFERRING,
        right="        lease.give_up()\n",
        wrong="",
        bug="A leader that has told its successor to campaign goes on reading under its lease (thesis §6.4.1).",
        shows="It does not hear that the other one was elected, and reads what that one has overwritten.",
        needs=HandOver,
    ),
    Mutant(
        name="lease-is-back-when-nobody-took-over",
        file=_TRANSFERRING,
        right="        self._report()\n\n    def _report(",
        wrong="        self._leading.known()[1]._is_given_up = False\n        self._report()\n\n    def _report(",
        bug="A leader whose successor did not campaign in time takes its lease up again.",
        shows="The successor was told late, is elected at once, and the old leader reads on.",
        needs=HandOver,
    ),
    Mutant(
        name="transfer-is-never-over",
        file=_TRANSFERRING,
        right="        self._term = None\n        if self._superior",
        wrong="        if self._superior",
        bug="A leader that nobody has replaced leads on, and takes no writes all the same.",
        shows="Clients that write to it wait for ever.",
        needs=HandOver,
    ),
    Mutant(
        name="successor-elected-without-a-look-at-its-log",
        file=_ELECTION,
        right="""            return "voted for another"
        return self._log_refusal(message)
""",
        wrong="""            return "voted for another"
        return None if message.transfer is True else self._log_refusal(message)
""",
        bug="Voters trust that the successor has the whole log, for the leader has made sure of it (Raft §5.4.1).",
        shows="It is told late, when the leader has led on and committed what the successor lacks.",
        needs=HandOver,
    ),
    Mutant(
        name="writes-forgotten-in-a-transfer",
        file=_REQUESTS,
        right="        self._held.extend(writes)\n",
        wrong="",
        bug="What a leader does not take any more is thrown away, and not kept for the next one.",
        shows="Clients that write to it while it hands over wait for ever.",
        needs=HandOver,
    ),
    Mutant(
        name="reads-served-and-kept-in-a-transfer",
        file=_REQUESTS,
        right="writes = [held for held in self._held if isinstance(held.request, Put)]",
        wrong="writes = list(self._held)",
        bug="A leader that hands over serves reads, and holds them for the next one, too.",
        shows="A client is answered, and then sent to another leader.",
        needs=HandOver,
    ),
)
