"""`play` with a user's machine, in virtual time."""

from actors.machines.machine import machine_of
from simulator.play.session import Session
from simulator.virtual.stepped.cluster import SteppedCluster
from tests.machines.bank import Bank
from tests.simulator.play.sessions import output, output_or_error


def test_requests_are_sent_by_name_and_an_invalid_one_gets_a_reason():
    session = Session(SteppedCluster(3, 1, machine=machine_of(Bank)))
    assert 'replied {"result": 5}' in output(session, "send Deposit name=7 amount=5")
    assert '{"refused": "7 cannot pay 9 €"}' in output(session, "send Überweisung source=7 target=7 amount=9")
    assert "`fail`: Bank has no command 'Depost'" in output(session, "send Depost name=7")
    assert "Expected `int`, got `str` - at `Deposit.amount`" in output(session, "send Deposit name=7 amount=x")
    assert "send Deposit name=... amount=... note=..." in output_or_error(session, "put a b")
    output(session, "send Deposit name=7 amount=1", "undo", "kill leader")
    assert 'replied {"result": {"7": 5}}' in output(session, "send Balances")
    assert "t1 Deposit(7,5,'')" in output(session, "logs")
    assert [each.held for each in session.replay().finish()] == [True]
