"""Each kind of invalid datagram is rejected with its reason and its position."""

import json

import pytest

from messages.codec import Reason, Rejection, decode, encode
from messages.framing import UDP
from messages.wire import Get
from tests.messages.datagrams import Fields, append_of, large_entry, rejected, without

GET: Fields = {"src": "0015", "dst": "0001", "leader": "FFFF", "type": "get", "MID": "m", "key": "k"}
APPEND: Fields = {
    "src": "0002",
    "dst": "0001",
    "leader": "0002",
    "type": "append",
    "term": 3,
    "prev_log_index": 5,
    "prev_log_term": 2,
    "entries": [],
    "commit_index": 4,
    "at": 1.5,
    "quiet": False,
}
PRE_VOTE: Fields = {
    "src": "0002",
    "dst": "0001",
    "leader": "FFFF",
    "type": "pre_vote",
    "term": 3,
    "last_log_index": 5,
    "last_log_term": 2,
}
REJECTED: Fields = {
    "src": "0002",
    "dst": "0001",
    "leader": "0001",
    "type": "append_rejected",
    "term": 3,
    "prev_log_index": 5,
    "conflict_index": 3,
    "conflict_term": 0,
    "at": 1.5,
}
WRITE: Fields = {"client": "0015", "MID": "m", "key": "k", "value": "v"}


@pytest.mark.parametrize(
    ("datagram", "reason", "where"),
    [
        (b"\xff{}", "not_utf8", "$"),
        (b'{"src": "\xc3"}', "not_utf8", "$"),
        (b'{"src": "\xed\xa0\x80"}', "not_utf8", "$"),
        (b"", "not_json", "$"),
        (b"\0", "not_json", "$"),
        (b"{", "not_json", "$"),
        (b"\xef\xbb\xbf{}", "not_json", "$"),
        (b'{"type": "get"} {}', "not_json", "$"),
        (b'{"type": "get", "at": NaN}', "not_json", "$"),
        (b'{"type": "get", "key": "\x01"}', "not_json", "$"),
        (b'{"type": "get", "key": "\\ud800 and no other half"}', "not_json", "$"),
        (b'{"type": "get", "key": "\\udc00"}', "not_json", "$"),
        (b"[" * 60_000, "not_an_object", "$"),
        (b"[]", "not_an_object", "$"),
        (b"null", "not_an_object", "$"),
        (b'"get"', "not_an_object", "$"),
        (b"7", "not_an_object", "$"),
        (b"{}", "untyped", "$"),
        (b'{"type": 7}', "untyped", "$.type"),
        (b'{"type": ["get"]}', "untyped", "$.type"),
        (b'{"type": null}', "untyped", "$.type"),
        (b'{"type": ""}', "unknown_type", "$.type"),
        (b'{"type": "GET"}', "unknown_type", "$.type"),
        (b'{"type": "ok"}', "unknown_type", "$.type"),
    ],
)
def test_datagram_that_is_not_an_object_with_a_known_type_is_rejected(
    datagram: bytes, reason: Reason, where: str
) -> None:
    rejection = rejected(datagram)
    assert (rejection.reason, rejection.where) == (reason, where)


@pytest.mark.parametrize(
    ("fields", "where"),
    [
        (without(GET, "src"), "$"),
        (without(GET, "MID"), "$"),
        (without(APPEND, "entries"), "$"),
        (GET | {"src": 15}, "$.src"),
        (GET | {"src": "15"}, "$.src"),
        (GET | {"src": "00150"}, "$.src"),
        (GET | {"src": "0015\n"}, "$.src"),
        (GET | {"src": "\n0015"}, "$.src"),
        (GET | {"dst": None}, "$.dst"),
        (GET | {"dst": "00011"}, "$.dst"),
        (GET | {"leader": 1}, "$.leader"),
        (APPEND | {"leader": "00022"}, "$.leader"),
        (GET | {"MID": 7.5}, "$.MID"),
        (GET | {"key": ["k"]}, "$.key"),
        (APPEND | {"term": "3"}, "$.term"),
        (APPEND | {"term": 3.5}, "$.term"),
        (APPEND | {"term": True}, "$.term"),
        (APPEND | {"term": None}, "$.term"),
        (APPEND | {"term": -1}, "$.term"),
        (APPEND | {"term": 2**53}, "$.term"),
        (APPEND | {"term": 2**64}, "$.term"),
        (APPEND | {"term": 10**400}, "$.term"),
        (APPEND | {"commit_index": -1}, "$.commit_index"),
        (APPEND | {"at": -0.5}, "$.at"),
        (APPEND | {"at": 1e13}, "$.at"),
        (APPEND | {"at": "1.5"}, "$.at"),
        (APPEND | {"entries": {}}, "$.entries"),
        (APPEND | {"entries": [7]}, "$.entries[0]"),
        (APPEND | {"entries": [{"term": 2}, {"write": None}]}, "$.entries[1]"),
        (APPEND | {"entries": [{"term": 2, "write": "x"}]}, "$.entries[0].write"),
        (APPEND | {"entries": [{"term": 2, "write": without(WRITE, "key")}]}, "$.entries[0].write"),
        (APPEND | {"entries": [{"term": 2, "write": WRITE | {"value": 7}}]}, "$.entries[0].write.value"),
        (APPEND | {"entries": [{"term": 2, "write": WRITE | {"client": "x"}}]}, "$.entries[0].write.client"),
        (PRE_VOTE | {"last_log_term": 2.0}, "$.last_log_term"),
    ],
)
def test_decoder_rejects_a_missing_or_mistyped_field_as_malformed_with_its_path(fields: Fields, where: str) -> None:
    rejection = rejected(json.dumps(fields).encode())
    assert (rejection.reason, rejection.where) == ("malformed", where)


@pytest.mark.parametrize(
    ("fields", "where"),
    [
        (APPEND | {"prev_log_index": 0}, "$.prev_log_term"),
        (APPEND | {"prev_log_term": 0}, "$.prev_log_term"),
        (APPEND | {"prev_log_term": 4}, "$.prev_log_term"),
        (APPEND | {"entries": [{"term": 1}]}, "$.entries[0].term"),
        (APPEND | {"entries": [{"term": 2}, {"term": 4}]}, "$.entries[1].term"),
        (APPEND | {"entries": [{"term": 3}, {"term": 2}]}, "$.entries[1].term"),
        (APPEND | {"prev_log_index": 0, "prev_log_term": 0, "entries": [{"term": 0}]}, "$.entries[0].term"),
        (PRE_VOTE | {"last_log_index": 0}, "$.last_log_term"),
        (PRE_VOTE | {"last_log_term": 4}, "$.last_log_term"),
        (PRE_VOTE | {"type": "request_vote", "last_log_term": 3}, "$.last_log_term"),
        (PRE_VOTE | {"type": "request_vote", "last_log_term": 0}, "$.last_log_term"),
        (REJECTED | {"conflict_index": 0}, "$.conflict_index"),
    ],
)
def test_decoder_rejects_message_that_no_correct_replica_sends_as_impossible(fields: Fields, where: str) -> None:
    rejection = rejected(json.dumps(fields).encode())
    assert (rejection.reason, rejection.where) == ("impossible", where)


@pytest.mark.parametrize(
    "fields", [GET, APPEND, PRE_VOTE, REJECTED, APPEND | {"entries": [{"term": 2, "write": WRITE}]}]
)
def test_decoder_accepts_the_undamaged_originals_of_the_rejected_sample_messages(fields: Fields) -> None:
    assert not isinstance(decode(json.dumps(fields).encode()), Rejection)


def test_decoder_rejects_entry_that_no_leader_could_forward_as_impossible() -> None:
    rejection = rejected(encode(append_of((large_entry(UDP.entry_bytes_max + 1),))))
    assert (rejection.reason, rejection.where) == ("impossible", "$.entries[0]")


@pytest.mark.parametrize("types", ['"type": "put", "type": "get"', '"type": "get", "type": "put"'])
def test_datagram_with_two_type_fields_is_rejected(types: str) -> None:
    rejection = rejected(json.dumps(GET).encode().replace(b'"type": "get"', types.encode()))
    assert (rejection.reason, rejection.where) == ("untyped", "$.type")


def test_decoder_uses_the_last_value_of_a_duplicated_field_other_than_type() -> None:
    outcome = decode(json.dumps(GET).encode().replace(b'"key": "k"', b'"key": "first", "key": "last"'))
    assert isinstance(outcome, Get)
    assert outcome.key == "last"
