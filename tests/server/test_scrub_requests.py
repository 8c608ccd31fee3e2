"""A request for a scrub learns of a repair that is in progress."""

from unittest.mock import MagicMock

from server.scrubber import Scrubber
from storage.schema import DATABASE


def test_request_during_a_repair_does_not_clear_its_result(tmp_path) -> None:
    (tmp_path / DATABASE).touch()
    storage = MagicMock(damage="a flipped bit", loss="")
    scrubber = Scrubber(storage, tmp_path, MagicMock(repair=lambda: False), lambda _: None)

    def repair(_):
        scrubber.request()
        storage.damage = ""
        return ()

    storage.repair = repair
    for _ in range(2):
        scrubber.work(MagicMock(), MagicMock())
    assert (scrubber.is_scrubbing, scrubber.repaired) == (False, "a flipped bit")


def test_request_during_a_scrub_learns_that_it_repaired_the_identity(tmp_path) -> None:
    storage = MagicMock(damage="", loss="", scrub=lambda _: scrubber.request() or ())
    scrubber = Scrubber(storage, tmp_path, MagicMock(repair=[False, False, True].pop), lambda _: None)
    scrubber.request()
    scrubber.work(MagicMock(), MagicMock())
    storage.scrub = lambda _: ()
    for repaired in ("node.json is not as it was written", ""):
        scrubber.work(MagicMock(), MagicMock())
        assert (scrubber.is_scrubbing, scrubber.repaired) == (False, repaired)
        scrubber.request()
