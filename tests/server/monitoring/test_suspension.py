"""A method that hangs or keeps crashing is refused for a growing period."""

import pytest

from protocol.objects import ABORTED, RAISED, MethodCall, MethodHost, MethodResult
from server.monitoring.suspension import FORGET_S, SUSPENDED, SuspendingHost

OK = MethodResult(reply="null")


def aborted(problem, elapsed_s):
    reply = f"{ABORTED} Report.build on node 0001 changed nothing: it {problem}"
    return MethodResult(reply=reply, is_error=True, elapsed_us=int(elapsed_s * 1e6))


TIMEOUT, CRASH = aborted("exceeded the time limit of 5 s", 5), aborted("crashed its process (exit code 7)", 0.01)


class Node(MethodHost):
    """A suspending host with a clock that the test sets, around a host that returns what the test says."""

    def __init__(self):
        self.at, self.log = 0.0, []
        self.host = SuspendingHost(self, "0001", self.log.append, lambda: self.at)

    def call(self, _call, _read, _used_us, /):
        return self.result

    def runs(self, result, method="build", attempt=0, used_s=0):
        self.result = result
        call = MethodCall("Report", method, "[]", is_read_only=False, attempt=attempt)
        got = self.host.call(call, None, int(used_s * 1e6))
        assert got is result or got.reply.startswith(f"{SUSPENDED} Report.{method} on node 0001 changed nothing")
        return got is result


def test_suspension_doubles_up_to_its_limit_although_other_calls_succeed():
    node = Node()
    for period_s in (10, 20, 40, 80, 160, 300, 300):
        assert node.runs(OK)
        assert node.runs(TIMEOUT)
        assert node.host.suspended() == {"Report.build": period_s}
        assert f"refuses its calls for {period_s} s" in node.log[-1]
        node.at += period_s - 1
        assert not node.runs(OK)
        node.at += 1
        assert node.host.suspended() == {}
    node.at += FORGET_S
    node.runs(TIMEOUT)
    assert node.host.suspended() == {"Report.build": 10}


def test_other_methods_and_timers_run_during_a_suspension():
    node = Node()
    node.runs(TIMEOUT)
    assert node.runs(OK, method="other")
    assert node.runs(OK, attempt=1)


def test_method_is_not_suspended_for_the_time_that_earlier_calls_of_its_request_took():
    node = Node()
    node.runs(aborted("exceeded the time limit of 5 s", 0.5), used_s=4.5)
    assert node.runs(OK)


@pytest.mark.parametrize("between", [OK, MethodResult(reply=f"{RAISED} {{}}", is_error=True)])
def test_only_three_crashes_in_a_row_suspend_a_method(between):
    node = Node()
    assert all(map(node.runs, [CRASH, CRASH, between, CRASH, CRASH, CRASH]))
    assert not node.runs(OK)


def test_method_with_a_name_beyond_ascii_is_suspended():
    name, node = "déjà".encode().decode("latin-1"), Node()  # its last byte is a space in Latin-1
    assert node.runs(MethodResult(reply=TIMEOUT.reply.replace("build", name), is_error=True, elapsed_us=1), name)
    assert node.host.suspended() == {"Report.déjà": 10}
