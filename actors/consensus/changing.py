"""Deprecated: the former name of `actors.consensus.membership_change`."""

from actors.consensus.membership_change import MembershipChange

Changing = MembershipChange
