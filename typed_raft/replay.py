"""Replay of recorded messages against one actor, as used by the tests that `typed-raft audit extract` generates."""

from audit.replaying.stage import ActorStage, Doings

__all__ = ["ActorStage", "Doings"]
