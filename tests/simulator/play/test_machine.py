"""`play` with a user's machine, in virtual time."""

import shlex
from collections import Counter, deque
from decimal import Decimal

import pytest

from actors.machines.machine import machine_of
from simulator.clients.requests import Request
from simulator.manual.any_reply import request_text
from simulator.play.any_request import content_by_name
from simulator.play.session import Session
from simulator.virtual.stepped.cluster import SteppedCluster
from tests.machines.bank import Bank
from tests.simulator.play.parcels import Care, Colour, Depot, Insure, Label, Ship, Stamp, Sticker
from tests.simulator.play.sessions import output, output_or_error


def test_requests_are_sent_by_name_and_an_invalid_one_gets_a_reason():
    session = Session(SteppedCluster(3, 1, machine=machine_of(Bank)))
    assert "`: ok 5" in output(session, "send Deposit name=7 amount=5")
    assert "`: refused: 7 cannot pay 9 €" in output(session, "send Überweisung source=7 target=7 amount=9")
    assert "`: fail: Bank has no command 'Depost'" in output(session, "send Depost name=7")
    assert "Expected `int`, got `str` - at `Deposit.amount`" in output(session, "send Deposit name=7 amount=x")
    assert "send Deposit name=... amount=... note=..." in output_or_error(session, "put a b")
    output(session, "send Deposit name=7 amount=1", "undo", "kill leader")
    assert '`send Balances`: ok {"7": 5}' in output(session, "send Balances")
    assert "t1 Deposit(7,5,'')" in output(session, "logs")
    assert [each.held for each in session.replay().finish()] == [True]


@pytest.mark.parametrize(
    ("word", "value"),
    [
        ("content=test", b"test"),
        ("content=żółw", "żółw".encode()),
        ("content=[1]", b"[1]"),
        ('content:="/w=="', b"\xff"),
        ("colour=GREEN", Colour.GREEN),
        ("colour=grün", Colour.GREEN),
        ("colour=null", None),
        ("size=2", 2),
        ("care=COLD", Care.COLD),
        ("care=3", Care.DRY | Care.COLD),
        ("is_urgent=True", True),
        ("weight=1.5", 1.5),
        ("note=null", "null"),
        ("note:=null", None),
        ("note=7", "7"),
        ('labels=[{"colour": "RED", "code": "test"}]', [Label(Colour.RED, b"test")]),
        ('seals={"GREEN": ["test", 1]}', {Colour.GREEN: (b"test", 1)}),
        ("price=0.10000000000000000001", Decimal("0.10000000000000000001")),
        ("days=3", 3),
        ('mark={"$type": "Stamp", "ink": "RED"}', Stamp(Colour.RED)),
        ('mark={"$type": "Sticker", "colour": "RED", "code": "a", "text": "b"}', Sticker(Colour.RED, b"a", b"b")),
        ('route=["RED"]', deque([Colour.RED])),
        ('route={"maxlen": 2, "items": ["RED"]}', deque([Colour.RED], 2)),
        ('stock={"RED": 2}', Counter({Colour.RED: 2})),
        ('boxes=["test", [["a"]]]', [b"test", [[b"a"]]]),
    ],
)
def test_value_is_read_by_the_type_of_its_field(word, value):
    machine, name = machine_of(Depot), word.partition("=")[0].removesuffix(":")
    cls = Ship if name in Ship.__annotations__ else Insure
    request = machine.decode("command", cls.__name__, content_by_name(machine, cls.__name__, [word]).value)
    assert request == cls(**{name: value})


@pytest.mark.parametrize(
    "word",
    ["content=żółw", r"content=\xff", 'content:="/w=="', 'content:="AAo="', "colour=GREEN", "care=COLD", "care:=3",
     r'note:="a\nb"', "note=null", "note:=null", "note=<b>'é'</b>"],
)  # fmt: skip
def test_request_is_quoted_as_a_command_that_sends_the_same_values(word):
    machine = machine_of(Depot)
    content = content_by_name(machine, "Ship", [word])
    _, name, *words = shlex.split(request_text(Request(client="0015", asked_at=0, **content._asdict()), machine))
    assert word in words
    assert content_by_name(machine, name, words) == content


def test_bytes_are_shown_as_typed_and_a_value_that_does_not_fit_gets_a_reason():
    session = Session(SteppedCluster(3, 1, machine=machine_of(Depot)))
    assert "the client sent `send Ship content=żółw " in output(session, "send Ship content=żółw")
    for word in "colour=BLUE", "weight=nan", "size=3", "labels=[1]":
        assert "`: fail: Ship does not fit" in output(session, f"send Ship {word}")
    assert "is not JSON" in output_or_error(session, "send Ship labels=[a]")


def test_shown_messages_quote_a_request_with_its_arguments():
    session = Session(SteppedCluster(3, 1, machine=machine_of(Bank)))
    session.cluster.transcript.shows_messages = True
    assert "client → 0000 command Deposit name=Zoë amount:=5" in output(session, "send Deposit name=Zoë amount=5")
