"""The constructor of `Followers` takes the arguments of every release."""

import pytest

from actors.consensus.followers import Followers
from actors.consensus.members import Members
from messages.ids import LogIndex
from tests.actors.consensus.builders import A, B, C


@pytest.mark.parametrize(
    "followers",
    [Followers(peers=(B, C)), Followers((B, C)), Followers(members=Members(A, (B, C))), Followers(Members(A, (B, C)))],
)
def test_follower_set_computes_the_same_majority_from_peers_or_members(followers: Followers) -> None:
    assert followers.stored_by_majority(LogIndex(5)) == 0
    followers.accepted(C, LogIndex(3))
    assert followers.stored_by_majority(LogIndex(5)) == 3
    assert followers.needed == 1


def test_follower_set_constructor_needs_exactly_one_of_members_and_peers() -> None:
    with pytest.raises(TypeError, match="either"):
        Followers()
    with pytest.raises(TypeError, match="either"):
        Followers(Members(A, (B,)), peers=(B,))
