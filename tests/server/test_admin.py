"""What a node answers to who asks for members, or for a change of them."""

import json

import pytest

from messages.members import Configuration, Member, Ruled, Seen, Surveyed
from server.admin import MembershipAdmin
from server.net.hello import JoinRequest, Refusal, RetryLater
from server.peers.identity import Identity
from tests.server.stage import identity, names

A, B, C, D = names(4)


class Known:
    """One node's administration: it leads, or knows who does, and hears nothing of those that are silent."""

    def __init__(self, leader=A, silent=(), learners=()) -> None:
        members = tuple(
            Member(node=node, disk=node, standing="learner" if node in learners else "voter") for node in (A, B, C, D)
        )
        who: Identity = identity(A, {A: "a:1", B: "b:1", C: "c:1", D: "d:1"})
        self.told = []
        self.administration = MembershipAdmin(self.told.append, lambda: (1, leader), lambda: who, lambda: silent)
        self.administration.configuration = Configuration(members=members, next=5)

    def ask(self, *words) -> dict:
        return json.loads(self.administration.command(words))


@pytest.mark.parametrize(
    ("silent", "learners", "missing"),
    [
        ((), (), ""),
        ((B,), (), ""),
        ((C, B), (), "no quorum (3 of 4 voters needed): cannot reach 0002 and 0003"),
        ((B,), (B,), ""),
        ((B, C), (B,), ""),
        (
            (B, C, D),
            (D,),
            "no quorum (2 of 3 voters needed): cannot reach 0002 and 0003",
        ),
    ],
)
def test_only_those_who_vote_are_missed_and_only_when_too_few_are_left(silent, learners, missing) -> None:
    known = Known(silent=silent, learners=learners)
    assert known.administration.missing() == known.ask("members")["missing"] == missing


@pytest.mark.parametrize("verb", ["remove", "promote", "transfer"])
def test_who_wants_a_change_hears_that_nobody_can_decide_it(verb) -> None:
    said = Known(leader=B, silent=(B, C, D)).ask(verb, "0003", "a wish")
    assert (said["ruling"] in {"waits", "elsewhere"}, said["leader"]) == (True, "")
    needed = "3 of 4 voters needed"
    assert said["reason"] == f"no quorum ({needed}): cannot reach 0002 and 0003 and 0004"


def test_what_was_refused_is_asked_anew_by_who_comes_again() -> None:
    """What was in the way may be gone by now, such as a member with the same address."""
    known = Known()
    joiner = JoinRequest(disk="new", address="b:1", votes=True, replaces=None, knows=1)

    def join():
        return known.administration.join(joiner, pytest.fail)

    assert isinstance(join(), RetryLater)
    known.administration.on_ruling(Ruled(number=known.told.pop().number, ruling="refused", reason="b:1 is taken"))
    assert (join(), known.told) == (Refusal(reason="b:1 is taken"), [])
    assert isinstance(join(), RetryLater)
    assert len(known.told) == 1


def test_nobody_is_to_lead_of_whom_nothing_is_heard() -> None:
    said = Known(silent=(B,)).ask("transfer", "0002", "a wish")
    assert (said["ruling"], said["reason"]) == ("refused", "node 0002 is unreachable")


def test_a_leader_that_is_not_heard_any_more_is_not_named() -> None:
    assert [Known(leader=B, silent=silent).ask("members")["leader"] for silent in ((), (B,))] == ["0002", ""]


def test_nobody_says_how_far_a_node_is_that_this_leader_has_never_heard() -> None:
    known = Known(silent=(B,))
    others = tuple(Seen(node=node, match_index=0 if node in {B, C} else 7, silent_ms=0) for node in (B, C, D))
    known.administration.surveyed = Surveyed(last_index=9, others=others)
    assert [each["behind"] for each in known.ask("members")["members"]] == [0, None, 9, 2]
