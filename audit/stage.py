"""The import path used by older generated tests. New ones import the same names from `typed_raft.replay`."""

from audit.replaying.stage import ActorStage, Doings

__all__ = ["ActorStage", "Doings"]
