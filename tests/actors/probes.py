"""The mocks of `typed_raft.testing`, under the names that the project's actor tests use."""

from actors.storage import SyncedMemoryStorage
from typed_raft.testing.probes import AuditProbe, Probe, of_kind
from typed_raft.testing.probes import ManualTimer as FakeTimer
from typed_raft.testing.probes import NetworkProbe as Wire

__all__ = ["AuditProbe", "FakeTimer", "Probe", "SyncedStorage", "Wire", "of_kind"]


class SyncedStorage(SyncedMemoryStorage):
    """A storage whose writes are durable only after `sync`; what a crash would lose is not modelled."""
