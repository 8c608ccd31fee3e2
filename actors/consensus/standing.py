"""Deprecated: the former name of `actors.consensus.status`."""

from actors.consensus.status import RaftStatus, raft_status

Standing = RaftStatus
standing_of = raft_status
