"""Raft's actors, with their settings and the interfaces that they depend on. See `docs/python.md`.

These classes are for tests of one actor. `typed_raft.testing.VirtualCluster` runs them together.
"""

from actors.actor import Actor
from actors.consensus import Consensus
from actors.election_timer import ElectionTimer
from actors.log_store import LogStore
from actors.ports import Clients, Datagrams, DiskFullError, Storage, Timer
from actors.replicator import Replicator
from actors.settings import Settings
from actors.socket_reader import SocketReader
from actors.state_machine import StateMachine
from messages.address import Address

__all__ = [
    "Actor",
    "Address",
    "Clients",
    "Consensus",
    "Datagrams",
    "DiskFullError",
    "ElectionTimer",
    "LogStore",
    "Replicator",
    "Settings",
    "SocketReader",
    "StateMachine",
    "Storage",
    "Timer",
]
