"""All mutants.

Bugs that nothing can show are none. So these are left out:

- Entries that were read from the log in an earlier term are sent in this one. A leader begins only once its own vote is
  durable, which the log store reports behind all that was read before, so no such entries can come. In their place
  stands `entries-read-after-the-reign`, where they do come.
- A write that was answered is not forgotten. What commits is behind it, always; it is never looked at again, and costs
  memory. In its place stands `redirected-writes-are-kept`.
- A rejection is believed that answers what was sent before going back. Entries are sent once more than needed, which is
  a cost and breaks nothing.
- A part of a snapshot is taken whatever came before it. Each part says the checksum of all up to its end, so what does
  not follow is refused all the same. In its place stands `missing-part-not-asked-for`.
- A first part that comes a second time, late, begins the snapshot anew. The transfer takes longer while the network
  repeats datagrams, and gets on; a test of the actor shows it (`tests/actors/consensus/test_installing.py`).
- A store goes on with the requests of the term that it led before. The first entry of a newer term ends that, too.
- What an entry says was done is matched whatever its term is. A gateway hears of an entry before it hears of the next
  leader, so it never has requests of another term then.
"""

from __future__ import annotations

from typing import Final

from tests.mutants.answering import ANSWERING
from tests.mutants.campaigns import CAMPAIGNS
from tests.mutants.clients import CLIENTS
from tests.mutants.commits import COMMITS
from tests.mutants.configurations import CONFIGURATIONS
from tests.mutants.conversations import CONVERSATIONS
from tests.mutants.counting import COUNTING
from tests.mutants.disks import DISKS
from tests.mutants.edge import EDGE
from tests.mutants.elections import ELECTIONS
from tests.mutants.following import FOLLOWING
from tests.mutants.forwarding import FORWARDING
from tests.mutants.handovers import HANDOVERS
from tests.mutants.hedging import HEDGING
from tests.mutants.lifetimes import LIFETIMES
from tests.mutants.logins import LOGINS
from tests.mutants.members import MEMBERS
from tests.mutants.mutant import Mutant
from tests.mutants.ranked import RANKED
from tests.mutants.reads import READS
from tests.mutants.replication import REPLICATION
from tests.mutants.restarts import RESTARTS
from tests.mutants.scripts import SCRIPTS
from tests.mutants.sending import SENDING
from tests.mutants.snapshots import SNAPSHOTS, TRANSFERS
from tests.mutants.streams import STREAMS
from tests.mutants.terms import TERMS
from tests.mutants.thrift import THRIFT
from tests.mutants.timers import TIMERS
from tests.mutants.transactions import TRANSACTIONS
from tests.mutants.transport import TRANSPORT
from tests.mutants.waiting import WAITING
from tests.mutants.work import WORK
from tests.mutants.working_out import WORKING_OUT

MUTANTS: Final[tuple[Mutant, ...]] = (
    *ELECTIONS,
    *CAMPAIGNS,
    *TIMERS,
    *TERMS,
    *REPLICATION,
    *FOLLOWING,
    *SENDING,
    *THRIFT,
    *COMMITS,
    *COUNTING,
    *DISKS,
    *RESTARTS,
    *SNAPSHOTS,
    *TRANSFERS,
    *HANDOVERS,
    *CONFIGURATIONS,
    *READS,
    *HEDGING,
    *CLIENTS,
    *ANSWERING,
    *TRANSPORT,
    *EDGE,
    *FORWARDING,
    *WORKING_OUT,
    *CONVERSATIONS,
    *TRANSACTIONS,
    *SCRIPTS,
    *LIFETIMES,
    *MEMBERS,
    *RANKED,
    *WAITING,
    *STREAMS,
    *LOGINS,
    *WORK,
)
