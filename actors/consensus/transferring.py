"""Deprecated: the former name of `actors.consensus.leadership_transfer`."""

from actors.consensus.leadership_transfer import LeadershipTransfer

Transferring = LeadershipTransfer
