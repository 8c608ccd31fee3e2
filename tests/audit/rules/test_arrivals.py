"""Received datagrams must match the sent ones, and a truncated trail is incomplete."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from audit.reading.directory import read
from audit.rules.invariants import Rule
from audit.rules.verify import BROKEN, HELD, INCOMPLETE, Verdict, verify
from messages.codec import encode, stamped
from messages.wire import AppendEntries, Outbound
from tests.actors import cluster
from tests.audit import sealing, stories
from tests.audit.trails import Replica, replicas

ASKED = {"term": 1, "last_log_index": 0, "last_log_term": 0}


def found(directory: Path, *all_of_them: Replica) -> tuple[list[str], tuple[str, ...]]:
    """Return the violations and the unchecked parts of the arrival check."""
    for replica in all_of_them:
        replica.write(directory)
    verdict = verify(read(directory))
    broken = [each.sentence for each in verdict.violations if each.rule is Rule.MESSAGE_INTEGRITY]
    return broken, tuple(each for each in verdict.unchecked if each.startswith("the end of"))


def resealed(payload: str, **changes: object) -> str:
    """The datagram with changed fields and a valid checksum."""
    message = json.loads(payload)
    clock = message.pop("clock")
    del message["crc"]
    return stamped(json.dumps(message | changes, separators=(",", ":")).encode(), clock).decode()


# --- what arrives -----------------------------------------------------------------------------------------------


def asked() -> tuple[Replica, Replica, str]:
    """Two replicas, of which the first has sent the second a vote request."""
    first, second, _ = replicas()
    n = first.takes(0.1, "consensus", "ElectionTimeout", epoch=1, at=0.1)
    return first, second, first.sends(0.1, "consensus", n, "request_vote", "0002", **ASKED)


def test_audit_accepts_a_datagram_received_as_sent_even_if_duplicated(tmp_path: Path) -> None:
    first, second, payload = asked()
    second.receives(0.2, payload, payload)
    assert found(tmp_path, first, second) == ([], ())


def test_audit_blames_the_sender_for_an_altered_datagram_with_a_valid_checksum(tmp_path: Path) -> None:
    first, second, payload = asked()
    second.receives(0.2, resealed(payload, last_log_index=7))
    (sentence,), _ = found(tmp_path, first, second)
    assert sentence == (
        "0002 received the request_vote with clock 1 from 0001 with altered content: last_log_index 0 became 7; "
        "its checksum is valid, so 0001 sent it that way"
    )


def test_audit_matches_a_reencoded_datagram_to_the_sent_one_with_the_same_content(tmp_path: Path) -> None:
    first, second, payload = asked()
    message = json.loads(payload)
    body = {name: message[name] for name in sorted(message) if name not in {"clock", "crc"}}
    second.receives(0.2, stamped(json.dumps(body).encode(), message["clock"]).decode())
    assert found(tmp_path, first, second) == ([], ())


@pytest.mark.parametrize(("introduced", "count"), [(True, 0), (False, 1)])
def test_audit_reports_a_damaged_field_name_in_a_datagram_only_if_it_changes_the_content(
    tmp_path, introduced, count
) -> None:
    """If the field had its default value, the datagram decodes and checksums as it was sent."""
    first, second, _ = replicas()
    accepted = {"term": 1, "match_index": 1, "commit_index": 0, "at": 1.0, "disk": "", "introduced": introduced}
    payload = first.sends(0.1, "log_store", 1, "append_accepted", "0002", **accepted)
    second.receives(0.2, resealed(payload.replace('"introduced"', '"intro uced"')))
    assert len(found(tmp_path, first, second)[0]) == count


def test_audit_does_not_blame_the_sender_for_a_datagram_corrupted_in_transit(tmp_path: Path) -> None:
    first, second, payload = asked()
    second.receives(0.2, payload.replace('"term":1', '"term":2'))
    assert found(tmp_path, first, second) == ([], ())


def test_audit_reports_datagram_received_but_never_sent(tmp_path: Path) -> None:
    first, second, payload = asked()
    del first.records[-1]
    first.says(0.1, "node.stopped", "node")
    second.receives(0.2, payload)
    (sentence,), _ = found(tmp_path, first, second)
    assert sentence == "0002 received the request_vote with clock 1 in the name of 0001, which never sent it"


def test_audit_excuses_an_unrecorded_send_if_the_senders_trail_has_a_gap(tmp_path: Path) -> None:
    first, second, payload = asked()
    del first.records[-1]
    first.says(0.1, "trail.shed", "node", count=1)
    second.receives(0.2, payload)
    assert found(tmp_path, first, second) == ([], ())


def test_audit_reports_altered_datagram_despite_a_gap_in_the_trail(tmp_path: Path) -> None:
    first, second, payload = asked()
    first.says(0.1, "trail.shed", "node", count=1)
    second.receives(0.2, resealed(payload, term=4))
    (sentence,), _ = found(tmp_path, first, second)
    assert " term 1 became 4;" in sentence


def test_audit_does_not_check_datagram_from_a_replica_without_a_trail(tmp_path: Path) -> None:
    _, second, payload = asked()
    second.receives(0.2, payload)
    assert found(tmp_path, second) == ([], ())


def test_audit_reports_codec_that_changes_a_message_while_encoding(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def forgetful(message: Outbound) -> bytes:
        datagram = json.loads(encode(message))
        return json.dumps(datagram | ({"commit_index": 0} if isinstance(message, AppendEntries) else {})).encode()

    monkeypatch.setattr(cluster, "encode", forgetful)
    stories.short(tmp_path)
    verdict = verify(read(tmp_path))
    assert verdict.code == BROKEN
    assert {each.rule for each in verdict.violations} == {Rule.MESSAGE_INTEGRITY}
    assert not verdict.divergences
    assert all(len(each.places) == 2 and " commit_index " in each.sentence for each in verdict.violations)


# --- ends that were cut away ------------------------------------------------------------------------------------


def story(directory: Path) -> Path:
    """Run six seconds without faults, and return the path of one trail."""
    quiet = stories.Story(directory, 5, size=3, clients=2)
    quiet.quiet(6.0)
    quiet.cluster.close()
    return directory / "0001.jsonl"


@pytest.mark.parametrize(
    "cut", [lambda lines: lines[: len(lines) // 2], lambda lines: lines[:1]], ids=["half", "opened"]
)
def test_audit_reports_truncated_trail_as_incomplete(cut: Callable[[list[bytes]], list[bytes]], tmp_path: Path) -> None:
    path = story(tmp_path)
    sealing.write(path, cut(sealing.lines(path)))
    verdict = verify(read(tmp_path))
    assert verdict.code == INCOMPLETE
    (sentence,) = _ends(verdict)
    assert sentence.startswith("the end of the trail of 0001 is missing: others received datagrams from it until 5.9")


def test_audit_reports_a_trail_as_incomplete_if_datagrams_follow_its_stop_record(tmp_path: Path) -> None:
    path = story(tmp_path)
    lines = sealing.lines(path)
    half = lines[: len(lines) // 2]
    record = json.loads(half[-1])
    stopped = {name: record[name] for name in ("at", "clock", "node")} | {"event": "node.stopped", "level": "info"}
    body = json.dumps({"record": "event", **stopped, "actor": "node"}, separators=(",", ":"))
    sealing.write_sealed(path, [*half, sealing.unsealed(body[:-1])])
    assert len(_ends(verify(read(tmp_path)))) == 1


def test_audit_allows_a_killed_replica_to_lose_the_last_second_of_its_trail(tmp_path: Path) -> None:
    path = story(tmp_path)
    lines = sealing.lines(path)
    end_s = json.loads(lines[-1])["at"]
    sealing.write(path, [line for line in lines if json.loads(line)["at"] < end_s - 0.9])
    assert verify(read(tmp_path)).code == HELD


def test_audit_does_not_infer_a_truncated_sender_trail_from_a_late_receipt_by_a_paused_replica(tmp_path: Path) -> None:
    """The sender was killed before its final flush, and the receiver was paused for long."""
    first, second, payload = asked()
    del first.records[-1]
    first.clock = 0
    second.takes(0.2, "election_timer", "Rang", epoch=1, at=0.2)
    second.receives(9.0, payload)
    assert found(tmp_path, first, second) == ([], ())


@pytest.mark.parametrize(
    ("level", "missing"),
    [
        ("full", ("the end of the trail of 0001 is missing: others received datagrams from it until 9.000 s",)),
        ("events", ()),
    ],
)
def test_audit_infers_a_truncated_sender_trail_from_a_late_receipt_by_an_active_replica(
    level: str, missing: tuple[str, ...], tmp_path: Path
) -> None:
    """A trail of events alone may fall silent, and says of itself that it does not show everything."""
    first, second, payload = asked()
    del first.records[-1]
    first.records[0]["level"] = level
    for at in (0.2, 4.0, 8.0):
        second.takes(at, "election_timer", "Rang", epoch=1, at=at)
    second.receives(9.0, payload)
    assert found(tmp_path, first, second) == ([], missing)


def _ends(verdict: Verdict) -> list[str]:
    return [each for each in verdict.unchecked if each.startswith("the end of the trail")]
