"""The stable ID and the title of the simulator's own rules. JSON output keeps each rule's original string."""

from typing import Final

_TABLE: Final = """\
simulator-crash  The simulator finishes every scenario without crashing
    the simulator plays every scenario to its end
actor-assertions  No actor fails an assertion or raises an exception
    every actor's assertions hold
sound-machine  A user's machine is deterministic, fits its snapshot, and raises only ValueError
    a machine behaves as a single copy of it does
no-livelock  Actors do not exchange messages endlessly while no time passes
    actors come to rest: they do not tell one another for ever at one instant
no-impossible-messages  No message is dropped as impossible, which shows a bug in its sender or its receiver
    replicas that keep the rules do not find one another's messages impossible
latest-configuration  A replica uses the latest configuration in its log, committed or not
    a replica counts by the latest members in its log, committed or not (thesis §4.1)
majority-kept  No membership change costs the cluster its majority
    no membership change makes the majority depend on a node that is known to be lost
entry-data-version  An entry uses only formats that the cluster's data version allows
    an entry holds only what the cluster's data version allows
secret-agreed  Links need proofs only once every member has the cluster's secret
    links need proofs only once every member has the secret
keeps-committed  After a start from older copies, no node erases an entry that it knows to be committed
    a node never erases an entry that it knows to be committed
stops-if-diverged  After a start from older copies, exactly the nodes stop whose committed entries the leader lacks
    a node stops if, and only if, the leader lacks entries that it knows to be committed
terms-not-reused  After a start from older copies, an index and a term still identify one entry
    the lost and the new history have no different entries with the same index and term
reports-diverged  After a start from older copies, the running nodes report exactly those that have stopped as diverged
    the running nodes report a member as diverged if, and only if, it has stopped as such
convergence  After the last fault, a leader is elected, all requests get replies, and replicas agree
    once nothing is wrong, one leads, all is answered, and all agree (liveness)
stable-term  No new term begins after the cluster has converged
    while nothing is wrong, nobody begins a term (Raft §5.2)
stable-leader  A leader keeps its leadership while there is no fault
    no election without a fault
idle-traffic  An idle cluster sends only heartbeats
    while nothing is asked, replicas send heartbeats and no more
heartbeat-replies  Every reachable follower replies to the leader within a few heartbeats
    a leader hears from every follower that it can talk to, every few heartbeats
heartbeats  A leader keeps sending heartbeats to every follower
    a leader goes on sending to every replica (Raft §5.2)
log-compaction  The log is compacted after a snapshot, down to the configured margin
    a replica drops what its snapshot includes, but for what it was told to keep (Raft §7)
disk-space  The log that is kept for a follower does not fill the disk
    the entries that a node keeps for a follower's snapshot do not fill its disk
object-timers  A timer runs once and not early, and calls keep their order
    a timer runs once and not before its time, and the calls of one object keep their order
stalled-disk  A leader with a stalled disk steps down
    a leader whose disk stands still gives up its leadership
disk-error  A replica stops after a disk error
    a replica whose disk reports an error stops
hung-store  A leader whose store hangs is replaced
    a leader whose store hangs is replaced
true-readiness  A ready node can store writes, and is up to date
    a node that is ready can store writes, and lacks none that is older than a few seconds
problems-reported  Each lasting problem is reported
    each lasting problem is reported, and its node is not called healthy
failure-tolerance  The cluster can lose as many nodes as it says
    a majority remains after the loss of any nodes that a verdict says the cluster can lose
safe-to-stop  After status --wait, any one node may stop
    once status --wait would end, any one of three or more voters can stop, and a majority remains
no-false-alarm  A cluster without faults reports no problem
    a cluster without faults reports no problem
preferred-leader  The healthy node with the highest priority leads
    leadership goes to the healthy node with the highest priority, once that has been stable
one-master  All nodes name the same master
    once faults end, all nodes name the same master, and keep it
live-master  Clients are sent away from a node that cannot serve them
    clients are sent away from a node that is down, stopping or without a majority
outvoting  Only a majority with other data stops a node
    a node is outvoted only by a majority that agrees on other data, and then it stops
copies-kept  No snapshot overwrites a copy that is known to differ
    no snapshot overwrites a copy once a difference is known
differences-reported  Different data is found and reported
    different data is found and reported, until the operator has resolved it
same-archivers  All nodes know the same archivers
    all nodes keep their log for the archivers that report, and for none that was forgotten
closed-members  No member admits a client that its cluster refuses
    no member is more open than its cluster, and a revoked password stays revoked
password-files  The files of a majority decide the cluster's password
    the cluster's password is the one in the files of a majority
password-reset  A reset of the password ends, and has taken effect by then
    reset-password ends, and only when the cluster has the new password
no-stale-reads  A read sees every write that was committed before it was sent
    a read sees all that was committed when it was asked (Raft §8)
readonly-is-current  Without --stale-reads, a read after READONLY is linearizable
    READONLY changes nothing without --stale-reads (docs/clients.md)
cas-result  The reply to a cas has the result of its entry in the committed log
    a cas is answered with the result that it has in the log (Raft §8)
no-needless-refusal  A request is refused only when a limit is reached
    nothing is refused but at a bound (contract)
no-duplicate-commit  A put is committed at most as often as it was sent
    each put is committed at most as often as it was sent (contract)
no-command-crash  No Redis command raises an unexpected exception
    no command of a Redis client raises anything but a refusal
redis-linearizable  The history of the Redis clients is linearizable
    Redis clients see one copy of the data
reply-deadline  A client of a running node gets a reply within 4 s
    a client whose node runs hears something within 4 s, whatever has happened (docs/clients.md)
reply-order  A connection gets one valid reply per request, in request order
    a connection is answered in the order of its requests, once each, and as the protocol has it
program-order  The requests of one connection take effect in the order sent
    what one connection asks takes effect in that order (docs/clients.md)
no-unexpected-error  A valid request gets no error other than UNAVAILABLE or UNKNOWN
    a request that can be done is answered no error but that nobody leads, or knows (docs/errors.md)
failed-watch  A transaction does not execute after its WATCH has failed
    a transaction does not execute after its WATCH has failed (docs/errors.md)
availability  No request fails while the leader is stable and reachable
    while the same node leads, and all can talk to it, no request is given up
script-cache  A cached script survives a change of leader
    a script that was run, or loaded, stays known, whoever leads (docs/clients.md)
own-random-numbers  Each script and each read draws its own random numbers
    each script and each read draws its own random numbers
own-time  Each script, transaction and TIME has its own time, by which its keys expire
    each script, transaction and TIME has its own time, by which its keys expire (docs/commands.md)
current-password  A login succeeds with the current password, and fails with a replaced one
    a login gives access with the current password, and not with a retired one (docs/cluster.md)
change-feed  The change feed delivers every committed change once, in log order
    who follows the changes hears of each that was committed, once, in the order of the log
pubsub-order  A subscriber receives each published message once, in log order
    who listens to a channel hears what was said there, in the order of the log, each once
exactly-once  A request of a resumable connection executes once, and gets its own reply
    each request of a resumable connection executes once, and gets its own reply
sessionless-reads  A connection that only reads opens no session
    a connection that only reads opens no session (client_failover/README.md)
private-replies  Only the user of a session can read its replies
    only the user of a session can read its replies (client_failover/README.md)
session-freed  A closed connection frees its session
    a closed connection frees its session (docs/connecting.md)
documented-failure  A resumable connection fails only for a documented cause
    a resumable connection fails only for a documented cause (docs/connecting.md)
connection-resumes  A resumable connection continues soon after a majority is available again
    a resumable connection continues soon after a majority is available again
no-needless-failover  A resumable connection stays with a healthy node during a slow request
    a resumable connection does not leave a healthy node because a request is slow
crash-containment  A request that crashes nodes is sent to at most two
    a request that crashes nodes is sent to at most two (client_failover/README.md)
resumed-subscription  A resumable subscriber receives each message once, in order
    a resumable subscriber gets each message once and in order, until its connection is closed
fast-failover  A crashed leader without a lease is replaced at once
    a crashed leader without a lease is replaced at once, in the next term
equal-digests  Replicas that have applied the same log have the same digest
    replicas that have applied the same log have the same digest
complete-repair  A repaired snapshot has the same data as before the damage
    a snapshot that is rebuilt from memory has the same data as the one that it replaces
names-kept  Any bytes can be a name, and come back unchanged
    any bytes can be a name, and come back unchanged (docs/commands.md)
complete-subscriber-count  A count of subscribers includes those that are moving
    PUBSUB NUMSUB counts the subscribers that are moving to another node (docs/clients.md)
ephemeral-grace  An ephemeral key outlasts one outage if its writer has asked for that
    an ephemeral key outlasts an outage, once, and only if its writer has asked (docs/python.md)
replies  Replies to clients agree with the committed log
    clients get what they are owed
liveness  The cluster converges and then stays stable
    settles, and stays quiet
keeps-variables  A library's variables have seen every call since they began anew
    a library's variables have seen every call since they began anew (docs/commands.md)
"""
"""For each rule: a line with its ID and title, and an indented line with its original string."""

_LINES: Final = _TABLE.splitlines()
NAMES: Final = {
    original.strip(): names.split(maxsplit=1) for names, original in zip(_LINES[::2], _LINES[1::2], strict=True)
}


def heading(rule: str) -> str:
    """Return `rule` as text output shows it."""
    return "{1} [{0}]".format(*NAMES[rule]) if rule in NAMES else rule
