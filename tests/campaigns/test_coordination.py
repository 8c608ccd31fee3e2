"""The checks of the campaigns `coordination` and `locks` report wrong histories."""

from tests.campaigns.support.contention import Hold, shared_tokens, violations
from tests.campaigns.support.lock_programs import journal_violations
from tests.campaigns.support.watched_prefix import STEP, WatchedPrefix
from typed_raft.client.mirror import Mirror, Update

FIRST, SECOND = Hold(1, "a", 1), Hold(2, "b", 2)


def test_lock_benchmark_accepts_consecutive_lock_holders():
    assert list(violations([SECOND, FIRST, FIRST], ["a", "a", "b"])) == []


def test_lock_benchmark_reports_overlapping_leases_and_fencing_tokens_that_do_not_grow():
    assert list(violations([FIRST, SECOND, Hold(3, "a", 1)], [])) == ["token 1 was held after token 2"]
    assert list(violations([FIRST, Hold(2, "b", 1)], [])) == ["token 1 was held after token 1"]


def test_lock_benchmark_reports_a_write_from_a_former_holder():
    assert list(violations([FIRST, SECOND], ["b", "a"])) == ["the file took a write from the former holder a"]


def test_coordination_benchmark_reports_two_leaders_with_one_fencing_token():
    assert list(shared_tokens([(1, "a"), (1, "a"), (2, "b"), (2, "c")])) == ["token 2 had 2 holders"]


def test_coordination_benchmark_reports_a_missed_step_a_repeated_step_and_a_missing_key():
    mirror = Mirror("")
    changes = [mirror.apply([1, STEP.encode(), b"string", -1, step])[0] for step in (b"1", b"1", b"10")]
    watched = WatchedPrefix(None, iter([Update(state=mirror.state, changes=changes, is_reset=False)]))
    watched.stored[10] = {STEP: ("string", None, "10"), "k": ("set", None, {"m"})}
    watched.follow(lambda: False)
    assert list(watched.violations()) == [
        "watch reported step 1 after step 1",
        "watch reported step 10 after step 1",
        "after step 10, k is ('set', None, {'m'}), but watch has None",
    ]


def test_lock_benchmark_finds_overlapping_holders_and_falling_tokens_in_a_journal():
    assert list(journal_violations(["begin 1 a", "end 1 a", "begin 2 b", "end 2 b"])) == []
    assert list(journal_violations(["begin 1 a", "begin 2 b", "end 2 b"])) == [
        "the holders of the tokens 1 and 2 overlapped"
    ]
    assert list(journal_violations(["begin 2 a", "end 2 a", "begin 1 b"])) == ["token 1 was held after token 2"]
