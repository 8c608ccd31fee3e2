"""Deprecated: the former name of `actors.consensus.disk_identity`."""

from actors.consensus.disk_identity import DiskIdentityCheck

Acquaintances = DiskIdentityCheck
