"""A node's replies to membership queries and changes."""

import json
from types import SimpleNamespace

import pytest

from messages.members import ChangeStatus, Configuration, Member, MemberProgress, ProgressReported
from messages.versions import NEWEST
from protocol.health.report import Integrity, State
from protocol.net.hello import JoinRequest, Refusal, RetryLater
from server.admin import MembershipAdmin
from server.net import guesses
from server.peers.identity import Identity
from tests.server.stage import identity, names

A, B, C, D = names(4)


class AdminNode:
    """One node's administration, with a given leader and given unreachable peers."""

    def __init__(self, leader=A, silent=(), learners=(), **ports) -> None:
        members = tuple(
            Member(node=node, disk=node, standing="learner" if node in learners else "voter") for node in (A, B, C, D)
        )
        who: Identity = identity(A, {A: "a:1", B: "b:1", C: "c:1", D: "d:1"})
        self.told = []
        self.health = None
        self.administration = MembershipAdmin(
            self.told.append, lambda: (1, leader), lambda: who, lambda: silent, health=lambda: self.health, **ports
        )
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
def test_admin_commands_report_only_unreachable_voters_and_only_without_a_quorum(silent, learners, missing) -> None:
    known = AdminNode(silent=silent, learners=learners)
    assert known.administration.missing() == known.ask("members")["missing"] == missing


def test_loss_of_quorum_names_the_diverged_peers_that_are_still_members() -> None:
    def missing(*silent):
        return AdminNode(silent=silent, diverged=lambda: frozenset({B, C, "0009"})).administration.missing()

    assert missing(B, C).endswith("; keep the data of 0002 and 0003: it has committed writes that the cluster has lost")
    assert missing(B) == ""


@pytest.mark.parametrize("verb", ["remove", "promote", "transfer"])
def test_membership_change_without_a_quorum_names_the_unreachable_voters(verb) -> None:
    said = AdminNode(leader=B, silent=(B, C, D)).ask(verb, "0003", "a wish")
    assert (said["ruling"] in {"waits", "elsewhere"}, said["leader"]) == (True, "")
    needed = "3 of 4 voters needed"
    assert said["reason"] == f"no quorum ({needed}): cannot reach 0002 and 0003 and 0004"


def test_removed_leader_does_not_report_a_lost_quorum_when_its_peers_disconnect() -> None:
    known = AdminNode(silent=(B, C, D))
    known.administration.configure(Configuration(members=known.administration.configuration.members[1:], next=5))
    assert known.ask("remove", "0001", "a request")["reason"] == "node 0001 is being removed"


@pytest.mark.parametrize(("field", "reply"), [("is_disputed", Refusal), ("is_quarantined", RetryLater)])
def test_join_is_refused_while_no_majority_agrees_on_the_data(field, reply) -> None:
    known = AdminNode()
    member = SimpleNamespace(node=B, is_voter=True, state=State.HEALTHY, integrity=Integrity(**{field: True}))
    known.health = SimpleNamespace(members=[member])
    joiner = JoinRequest(disk="new", address="e:1", votes=True, replaces=None, knows=1)
    assert isinstance(known.administration.join(joiner, pytest.fail), reply)
    assert bool(known.told) == (reply is RetryLater)


def test_refused_join_is_evaluated_again_on_retry() -> None:
    """The obstacle, such as a member with the same address, may be gone by now."""
    known = AdminNode()
    joiner = JoinRequest(disk="new", address="b:1", votes=True, replaces=None, knows=1)

    def join():
        return known.administration.join(joiner, pytest.fail)

    assert isinstance(join(), RetryLater)
    known.administration.on_ruling(
        ChangeStatus(number=known.told.pop().number, ruling="refused", reason="b:1 is taken")
    )
    assert (join(), known.told) == (Refusal(reason="b:1 is taken"), [])
    assert isinstance(join(), RetryLater)
    assert len(known.told) == 1


def test_leadership_transfer_to_an_unreachable_node_is_refused() -> None:
    said = AdminNode(silent=(B,)).ask("transfer", "0002", "a wish")
    assert (said["ruling"], said["reason"]) == ("refused", "node 0002 is unreachable")


def test_members_command_does_not_name_an_unreachable_leader() -> None:
    assert [AdminNode(leader=B, silent=silent).ask("members")["leader"] for silent in ((), (B,))] == ["0002", ""]


def test_members_command_shows_no_lag_for_a_node_that_has_acknowledged_nothing() -> None:
    known = AdminNode(silent=(B,))
    others = tuple(MemberProgress(node=node, match_index=0 if node in {B, C} else 7, silent_ms=0) for node in (B, C, D))
    known.administration.on_progress(ProgressReported(last_index=9, others=others))
    assert [each["behind"] for each in known.ask("members")["members"]] == [0, None, None, 2]


def join_with(known: AdminNode, password: str, **options):
    joiner = JoinRequest(disk="new", address="e:1", knows=NEWEST, password=password)
    return known.administration.join(joiner, pytest.fail, **options)


@pytest.mark.parametrize(("leader", "kind"), [(A, Refusal), (B, RetryLater)], ids=["leader", "follower"])
def test_join_without_the_password_never_reaches_consensus_unless_it_is_invited(leader, kind) -> None:
    known = AdminNode(leader, admits=lambda password: password == "right")
    assert (type(join_with(known, "")), type(join_with(known, "wrong")), known.told) == (kind, kind, [])
    join_with(known, "", is_invited=True)
    assert len(known.told) == 1


def test_no_password_is_checked_for_a_second_after_a_wrong_one(monkeypatch) -> None:
    known = AdminNode(admits=lambda password: password == "right")
    for at, password, submitted in ((0, "wrong", 0), (0.9, "right", 0), (1, "right", 1), (1, "right", 2)):
        monkeypatch.setattr(guesses, "now", lambda at=at: at)
        join_with(known, password)
        assert len(known.told) == submitted


def test_join_waits_until_the_users_are_confirmed() -> None:
    known = AdminNode(knows_users=lambda: False)
    assert (type(join_with(known, "")), known.told) == (RetryLater, [])
