"""The commands of Redis that are left out on purpose, each with the reason that its error reply gives."""

from typing import Final

OMITTED: Final = {
    "nodes replicate by Raft; use `typed-raft start --join` to add one": "psync replicaof slaveof",
    "the leader is elected; use `typed-raft transfer` to choose another": "failover cluster|failover sentinel|failover",
    "there is one shard with all slots, and `typed-raft` manages its members": (
        "cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports cluster|delslots "
        "cluster|delslotsrange cluster|flushslots cluster|forget cluster|links cluster|meet cluster|myshardid "
        "cluster|replicas cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot "
        "cluster|slaves"
    ),
    "keys are not indexed by slot; use SCAN": "cluster|countkeysinslot cluster|getkeysinslot",
    "a move between servers cannot be atomic; use DUMP and RESTORE": "migrate",
    "pausing one node would not stop writes through the others": "client|pause client|unpause",
    "send SIGTERM, which transfers leadership first": "shutdown",
    "the log is compacted automatically": "bgrewriteaof",
    "users are stored in the replicated log, not in a file": "acl|load acl|save",
    "a node never writes its configuration file": "config|rewrite",
    "scripts are aborted at `--script-time-limit`": "script|kill",
    "a debugger would stall the leader": "script|debug",
    "reads are not logged, so the time of a key's last use is unknown": "object|idletime",
    "use SLOWLOG, INFO COMMANDSTATS or the histograms of `--metrics`": "latency",
    "it depends on the internals of Redis": (
        "debug lolwut memory|doctor memory|malloc-stats memory|purge module pfdebug pfselftest"
    ),
}
"""The names of the commands, by reason. A command's name covers all its subcommands."""

REASONS: Final = {name: reason for reason, names in OMITTED.items() for name in names.split()}
