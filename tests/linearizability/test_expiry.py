"""Expiring keys are checked without a clock: a key exists until some time after its expiry, and no longer."""

import math

import pytest

from linearizability import CHANGED, Lifetimes, Request, Unexplained, judge, with_ends
from tests.linearizability.histories import History, asked

SLACK_S = 0.1


def judged(history: History, *, early_s: float = SLACK_S, late_s: float | None = SLACK_S) -> str:
    """The explanation of what is wrong; nothing when the history is linearizable."""
    seen = with_ends(history, early_s=early_s, late_s=late_s)
    found = judge(seen, model=Lifetimes(seen))
    assert found is None or isinstance(found, Unexplained)
    return "" if found is None else found.explanation


def changed(key: str, was: str, invoked_at: float, returned_at: float) -> Request:
    return Request(client="b", asked=(CHANGED, key, was), invoked_at=invoked_at, returned_at=returned_at)


RIGHT: dict[str, History] = {
    "a key ends in time": [asked("SET k a PX 1000", "OK", 0, 0.1), asked("GET k", None, 1.3, 1.4)],
    "it is there before": [asked("SET k a EX 1", "OK", 0, 0.1), asked("GET k", "a", 0.8, 0.85)],
    "it is given a deadline later": [
        asked("SET k a", "OK", 0, 0.1),
        asked("PEXPIRE k 1000", 1, 1, 1.1),
        asked("GET k", "a", 1.2, 1.3),
        asked("GET k", None, 2.5, 2.6),
    ],
    "a new text has no deadline": [
        asked("SET k a PX 1000", "OK", 0, 0.1),
        asked("SET k b", "OK", 0.5, 0.6),
        asked("GET k", "b", 9, 9.1),
    ],
    "a changed text keeps it": [
        asked("SET k 1 PX 1000", "OK", 0, 0.1),
        asked("INCR k", 2, 0.2, 0.3),
        asked("APPEND k x", 2, 0.4, 0.5),
        asked("SET k b KEEPTTL", "OK", 0.6, 0.7),
        asked("GET k", None, 1.5, 1.6),
    ],
    "it may stay after all": [
        asked("SET k a PX 1000", "OK", 0, 0.1),
        asked("PERSIST k", 1, 0.2, 0.3),
        asked("PERSIST k", 0, 0.4, 0.5),
        asked("GET k", "a", 5, 6),
    ],
    "what is refused changes no deadline": [
        asked("SET k a PX 1000", "OK", 0, 0.1),
        asked("SET k b NX", None, 0.2, 0.3),
        asked("GET k", None, 1.5, 1.6),
        asked("PEXPIRE k 10", 0, 1.7, 1.8),
    ],
    "a transaction sets several": [
        asked("SET k a PX 1000;SET j b;PEXPIRE j 5000;INCR c", ("OK", "OK", 1, 1), 0, 0.1),
        asked("MGET k j c", (None, "b", "1"), 3, 3.1),
        asked("MGET k j c", (None, None, "1"), 6, 6.1),
    ],
    "of an unknown deadline nothing is asked": [
        asked("SET k a", "OK", 0, 0.1),
        asked("PEXPIRE k 100", None, 0.2),
        asked("GET k", "a", 5, 5.1),
        asked("GET k", None, 6, 6.1),
    ],
    "a transaction is refused, for the key has changed": [
        asked("SET k a", "OK", 0, 0.1),
        asked("SET k b", "OK", 1, 2),
        changed("k", "a", 1.5, 1.6),
    ],
}

WRONG: dict[str, History] = {
    "it is gone too early": [asked("SET k a PX 1000", "OK", 0, 0.1), asked("GET k", None, 0.5, 0.6)],
    "it is there too long": [asked("SET k a PX 1000", "OK", 0, 0.1), asked("GET k", "a", 1.3, 1.4)],
    "a deadline survives SET": [
        asked("SET k a PX 1000", "OK", 0, 0.1),
        asked("SET k b", "OK", 0.5, 0.6),
        asked("GET k", None, 2, 2.1),
    ],
    "a deadline does not survive KEEPTTL": [
        asked("SET k a PX 1000", "OK", 0, 0.1),
        asked("SET k b KEEPTTL", "OK", 0.5, 0.6),
        asked("GET k", "b", 2, 2.1),
    ],
    "it comes back": [
        asked("SET k a PX 1000", "OK", 0, 0.1),
        asked("GET k", None, 1, 1.05),
        asked("GET k", "a", 1.06, 1.07),
    ],
    "a transaction is refused for nothing": [asked("SET k a", "OK", 0, 0.1), changed("k", "a", 1, 2)],
}


@pytest.mark.parametrize("history", RIGHT.values(), ids=RIGHT)
def test_linearizable_history_with_key_expiry_is_accepted(history: History) -> None:
    assert judged(history) == ""


@pytest.mark.parametrize("history", WRONG.values(), ids=WRONG)
def test_impossible_history_with_key_expiry_is_rejected(history: History) -> None:
    assert judged(history)


def test_linearizability_checker_with_unbounded_clock_error_lets_a_key_expire_at_any_time_but_once() -> None:
    """The expiry may come at once or never, but an expired key does not come back."""
    for name in ("it is gone too early", "it is there too long"):
        assert judged(WRONG[name], early_s=math.inf, late_s=None) == ""
    for name in ("a deadline survives SET", "it comes back"):
        assert judged(WRONG[name], early_s=math.inf, late_s=None)


def test_linearizability_checker_refuses_an_expiry_option_without_a_model() -> None:
    with pytest.raises(ValueError, match="no model of SET"):
        judged([asked("SET k a EXAT 5", "OK", 0, 1)])
