"""All mutants.

These changes are left out, because no execution can show them as bugs:

- Entries read from the log in an earlier term are sent in the current one. A leader starts only once its own vote is
  durable, which the log store reports after all earlier reads, so such entries cannot arrive. They do arrive in
  `entries-sent-after-step-down`.
- A write stays pending after its reply. All later commits are at higher indexes, so this only costs memory. See
  `redirected-writes-are-kept` instead.
- A rejection of an append that was sent before the last backtracking is accepted. Entries are sent once more than
  necessary, which breaks nothing.
- A snapshot chunk is accepted whatever preceded it. Each chunk carries the checksum of all data up to its end, so one
  that is out of order is still rejected. See `out-of-order-chunk-not-rejected` instead.
- A late duplicate of the first chunk restarts the transfer. The transfer is slower while the network duplicates
  datagrams, but it completes; `tests/actors/consensus/test_installing.py` covers this.
- A store keeps the requests of a term that it led before. The first entry of a newer term drops them too.
- The requests recorded in an entry are matched regardless of its term. A gateway learns of an entry before it learns
  of the next leader, so it has no requests of another term at that point.
"""

from typing import Final

from tests.mutants.blocking import BLOCKING
from tests.mutants.bursts import BURSTS
from tests.mutants.campaigns import CAMPAIGNS
from tests.mutants.client_replies import CLIENT_REPLIES
from tests.mutants.clients import CLIENTS
from tests.mutants.commits import COMMITS
from tests.mutants.configurations import CONFIGURATIONS
from tests.mutants.datagrams import DATAGRAMS
from tests.mutants.different_data import DIFFERENT_DATA
from tests.mutants.disks import DISKS
from tests.mutants.elections import ELECTIONS
from tests.mutants.exactly_once import EXACTLY_ONCE
from tests.mutants.execution import EXECUTION
from tests.mutants.expiry import EXPIRY
from tests.mutants.fast_failover import FAST_FAILOVER
from tests.mutants.following import FOLLOWING
from tests.mutants.forwarding import FORWARDING
from tests.mutants.hard_names import HARD_NAMES
from tests.mutants.hashes_and_sets import HASHES_AND_SETS
from tests.mutants.health import HEALTH
from tests.mutants.hedging import HEDGING
from tests.mutants.inline_hashes import INLINE_HASHES
from tests.mutants.leadership_transfers import LEADERSHIP_TRANSFERS
from tests.mutants.libraries import LIBRARIES
from tests.mutants.limits_of_transfers import LIMITS_OF_TRANSFERS
from tests.mutants.logins import LOGINS
from tests.mutants.majorities import MAJORITIES
from tests.mutants.mutant import Mutant
from tests.mutants.named_master import NAMED_MASTER
from tests.mutants.object_timers import OBJECT_TIMERS
from tests.mutants.password_files import PASSWORD_FILES
from tests.mutants.presence import PRESENCE
from tests.mutants.proxy import PROXY
from tests.mutants.reads import READS
from tests.mutants.replication import REPLICATION
from tests.mutants.restarts import RESTARTS
from tests.mutants.scripts import SCRIPTS
from tests.mutants.sending import SENDING
from tests.mutants.sessions import SESSIONS
from tests.mutants.snapshots import SNAPSHOTS, TRANSFERS
from tests.mutants.sorted_sets_and_lists import SORTED_SETS_AND_LISTS
from tests.mutants.streams import STREAMS
from tests.mutants.terms import TERMS
from tests.mutants.thrift import THRIFT
from tests.mutants.timed_out_clients import TIMED_OUT_CLIENTS
from tests.mutants.timers import TIMERS
from tests.mutants.transactions import TRANSACTIONS
from tests.mutants.transport import TRANSPORT
from tests.mutants.work import WORK

MUTANTS: Final[tuple[Mutant, ...]] = (
    *ELECTIONS,
    *CAMPAIGNS,
    *FAST_FAILOVER,
    *TIMERS,
    *TERMS,
    *REPLICATION,
    *FOLLOWING,
    *SENDING,
    *THRIFT,
    *COMMITS,
    *MAJORITIES,
    *DISKS,
    *RESTARTS,
    *SNAPSHOTS,
    *TRANSFERS,
    *LIMITS_OF_TRANSFERS,
    *LEADERSHIP_TRANSFERS,
    *CONFIGURATIONS,
    *READS,
    *HEDGING,
    *CLIENTS,
    *CLIENT_REPLIES,
    *TRANSPORT,
    *DATAGRAMS,
    *FORWARDING,
    *EXECUTION,
    *SESSIONS,
    *TRANSACTIONS,
    *SCRIPTS,
    *TIMED_OUT_CLIENTS,
    *EXPIRY,
    *HASHES_AND_SETS,
    *INLINE_HASHES,
    *HARD_NAMES,
    *BURSTS,
    *LIBRARIES,
    *PRESENCE,
    *SORTED_SETS_AND_LISTS,
    *BLOCKING,
    *STREAMS,
    *OBJECT_TIMERS,
    *LOGINS,
    *WORK,
    *EXACTLY_ONCE,
    *PROXY,
    *HEALTH,
    *DIFFERENT_DATA,
    *NAMED_MASTER,
    *PASSWORD_FILES,
)
