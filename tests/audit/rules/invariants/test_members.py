"""The rules for membership changes, entry by entry."""

from audit.rules.invariants import Rule
from tests.audit.facts import Facts, Json, entry

FOUNDERS = ("0000 voter", "0001 voter", "0002 voter")


def members(*said: str, named: int) -> Json:
    """Such as `0001 voter`, with a directory of its own, or `0001 voter x`, with the directory x; `named` ever came."""
    found = [(*each.split(), f"disk of {each[:4]}")[:3] for each in said]
    told = [
        {"node": node, "disk": disk, "address": f"{node}:1", "standing": standing, "replaces": None}
        for node, standing, disk in found
    ]
    return {"members": told, "next": named}


def led() -> Facts:
    """0000 leads three founders, a majority has its first entry, and 0003 is there, too."""
    facts = Facts(4)
    for node in range(4):
        facts.took(node, "consensus", "Founded", {"configuration": members(*FOUNDERS, named=3)})
    facts.wins(0, 1, voters=(1,))
    store(facts, entry(1), 0, 1)
    return facts


def store(facts: Facts, entry: Json, *nodes: int) -> None:
    for node in nodes:
        facts.appends(node, entry)
        facts.syncs(node)


def change(facts: Facts, *said: str, by: tuple[int, ...] = (0, 1), named: int | None = None) -> None:
    """Append a configuration at the leader, and then at the given other replicas."""
    configuration = members(*said, named=named or len(said))
    store(facts, {"term": 1, "write": None, "configuration": configuration}, *by)


def test_audit_allows_promoting_a_new_member_once_it_has_the_entry_that_added_it() -> None:
    facts = led()
    store(facts, entry(1), 3)
    change(facts, *FOUNDERS, "0003 newcomer", by=(0, 1, 3))
    change(facts, *FOUNDERS, "0003 voter")
    assert facts.broken() == []


def test_audit_flags_promoting_a_new_member_that_lacks_the_entry_that_added_it() -> None:
    facts = led()
    store(facts, entry(1), 3)
    change(facts, *FOUNDERS, "0003 newcomer")
    change(facts, *FOUNDERS, "0003 voter")
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.CATCH_UP_BEFORE_VOTING]
    assert found[0].sentence == "0000 promotes 0003 to voter, although it lacks the entry at 2 that added it"


def test_audit_flags_two_node_ids_for_one_data_directory() -> None:
    facts = led()
    change(facts, *FOUNDERS, "0003 newcomer disk")
    assert facts.broken() == []
    change(facts, *FOUNDERS, "0003 newcomer disk", "0004 newcomer disk")
    found = facts.invariants().violations
    assert [each.rule for each in found] == [Rule.ONE_ID_PER_DIRECTORY]
    assert found[0].sentence == "0000 gives one data directory the names 0003 and 0004"


def test_audit_flags_reusing_a_node_id() -> None:
    facts = led()
    change(facts, *FOUNDERS, "0003 learner")
    change(facts, *FOUNDERS, named=4)
    assert facts.broken() == []
    change(facts, *FOUNDERS, "0003 learner another")
    assert facts.broken() == [Rule.NODE_ID_NOT_REUSED]


def test_audit_requires_voters_to_change_one_at_a_time_after_the_previous_change_commits() -> None:
    facts = led()
    change(facts, "0000 voter", by=(0,), named=3)
    assert facts.broken() == [Rule.SINGLE_SERVER_CHANGE]
    facts = led()
    change(facts, *FOUNDERS, "0003 learner", by=(0,))
    change(facts, "0000 voter", "0001 voter", "0003 learner", by=(0,), named=4)
    assert facts.broken() == [Rule.CHANGE_AFTER_COMMIT]
