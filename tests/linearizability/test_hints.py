"""A hint spares the search, and changes no verdict."""

from dataclasses import replace
from random import Random

import pytest

from linearizability import Hint, Lifetimes, Request, Undecided, Unexplained, judge


def request(*asked, answered=None, during=(0.0, 1.0)) -> Request:
    return Request(client="c", asked=asked, answered=answered, invoked_at=during[0], returned_at=during[1])


def lost_pushes() -> tuple[list[Request], Hint]:
    """Return a history that is hard to search: twenty pushes without a reply, of which twelve took effect."""
    pushes = [request("RPUSH", "l", f"v{number}", during=(0.0, None)) for number in range(20)]
    executed = Random(1).sample(pushes, 12)
    length = request("LLEN", "l", answered=12, during=(1.0, 2.0))
    listed = request("LRANGE", "l", "0", "-1", answered=tuple(each.asked[2] for each in executed), during=(3.0, 4.0))
    return [*pushes, length, listed], Hint(executed, [each for each in pushes if each not in executed])


def check(history, hint=None):
    return judge(history, model=Lifetimes(history), steps_max=300, hint=hint)


def test_right_hint_decides_a_history_that_the_search_gives_up_on() -> None:
    history, hint = lost_pushes()
    found = check(history)
    assert (type(found), found.misfit) == (Undecided, None)
    assert check(history, hint) is None


def test_reply_that_the_hinted_order_cannot_explain_is_named_although_the_search_gives_up() -> None:
    history, hint = lost_pushes()
    history[-1] = replace(history[-1], answered=history[-1].answered[1:])
    found = check(history, hint)
    assert isinstance(found, Unexplained) or found.misfit is history[-1]


@pytest.mark.parametrize("order", [(0, 1), (1, 0), (1,), ()])
def test_wrong_hint_fails_no_linearizable_history(order) -> None:
    history = [request("INCR", "n", answered=1), request("INCR", "n", answered=2)]
    assert check(history, Hint(history[at] for at in order)) is None


def test_hint_cannot_reverse_requests_that_did_not_overlap() -> None:
    history = [request("INCR", "n", answered=2), request("INCR", "n", answered=1, during=(2.0, 3.0))]
    assert isinstance(check(history, Hint(reversed(history))), Unexplained)


def test_hint_cannot_leave_out_a_request_that_got_a_reply() -> None:
    history = [request("INCR", "n", answered=1), request("INCR", "n", answered=1)]
    assert isinstance(check(history, Hint(history[:1], never=history[1:])), Unexplained)
