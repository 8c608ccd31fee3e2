"""The manual's advice on calls between objects: refusals, changed units, and loops."""

import re

import pytest
import redis

import typed_raft
from tests.documents import DOCS
from tests.harness.nodes import Nodes, until
from typed_raft import Convert, Replicated, command

GUIDE = (DOCS / "objects.md").read_text("utf-8")


def test_saga_frees_a_refused_booking_and_never_charges_it_later():
    exec((DOCS.parent / "examples/bookings.py").read_text("utf-8"), names := {"__name__": __name__})
    wallet = names["Wallet"].local("ann")
    (booking := names["Booking"].local("A1", beside=wallet)).book("ann", 30)
    wallet.advance_time(0)
    wallet.deposit(50)
    wallet.advance_time(3600)
    assert (booking.state, wallet.balance) == ("free", 50)
    booking.book("ann", 30)
    wallet.advance_time(0)
    assert (booking.state, wallet.balance) == ("booked", 20)


def to_cents(euros: int) -> int:
    return 100 * euros


@pytest.mark.parametrize(("remedy", "cents"), [("none", 30), ("migration", 3000), ("method", 3000)])
def test_senders_pending_timer_passes_the_new_unit_on_with_either_remedy(remedy, cents):
    class Wallet(Replicated, migrations=[Convert("spent", to_cents, affects={"charge": {"amount": to_cents}})]):
        spent: int = 0

        @command
        def charge(self, amount: int) -> None:
            self.spent += amount

    def booking(migrations, convert):
        class Booking(Replicated, migrations=migrations):
            price: int = 0

            @command
            def book(self, price: int) -> None:
                self.price = price
                self.call_later(60, self.collect, price)

            @command
            def collect(self, amount: int) -> None:
                self.call_on(Wallet.charge, "ann", convert(amount))

        return Booking

    (old := booking([], int).local()).book(30)
    exec("migration = " + re.search(r'`(Convert\("price".*)`', GUIDE)[1], globals(), names := {})
    new = booking([names["migration"]] * (remedy == "migration"), to_cents if remedy == "method" else int)
    new.local(data_of=old).advance_time(60)
    assert Wallet.local("ann", beside=old).spent == cents


FEED = """
from typed_raft import Replicated, command
class Feed(Replicated):
    @command
    def start(self) -> None:
        self.call_later(86400, self.start)
        self.spread("x" * 60_000)
    @command
    def spread(self, text: str) -> None:
        for name in {receivers!r}:
            self.call_on(Feed.spread, name, text)
"""


@pytest.mark.processes
def test_runbook_stops_a_branching_loop_at_the_memory_limit(tmp_path):
    section = (DOCS / "runbook.md").read_text("utf-8").partition("### Stopping a loop")[2].partition("\n## ")[0]
    make_space, pause, resume, reset = map(str.split, re.findall(r"`((?:CONFIG|SADD|SREM) .*?)`", section))
    (code := tmp_path / "feed.py").write_text(FEED.format(receivers="ab"))
    options = "--objects", str(code), "--memory", "5"
    with Nodes(tmp_path, options=options, size=1) as nodes, typed_raft.connect(nodes.addresses) as store:
        nodes.elections.end()
        store.execute_command("OCALL", "object:Feed:a", "start")
        until(lambda: "will be retried: OOM" in nodes.all[0].output)
        with pytest.raises(redis.exceptions.OutOfMemoryError):
            store.execute_command(*pause)
        store.execute_command(*make_space)
        store.execute_command(*pause)
        assert store.set("client", "writes")
        code.write_text(FEED.format(receivers=""))
        nodes.all[0].restart()
        store.execute_command(*resume)
        until(lambda: [store.zcard(f"object:Feed:{name}/$due") for name in "ab"] == [1, 0])
        store.execute_command(*reset)
        assert store.set("client", "writes")
