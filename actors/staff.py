"""Deprecated: the former name of `actors.replicator_registry`."""

from actors.replicator_registry import ReplicatorRegistry

Replicators = ReplicatorRegistry
