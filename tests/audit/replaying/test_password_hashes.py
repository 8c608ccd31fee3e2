"""The hashes of passwords in the trail of the passwords actor stay out of the files and states that `audit` gives."""

import msgspec
import pytest

from audit.reading.records import Opened, Took
from audit.replaying.extract import DeliveryRange, generate_test
from audit.replaying.inspection import state_of
from audit.replaying.replay import Replay
from audit.replaying.stage import group_by_receiver
from kvstore.connections.auth import Users, hash_of
from server.sampler import password_files_read
from tests.audit.extracted import outcome
from tests.audit.trails import opened

OLD, NEW, RESET = map(hash_of, (b"old", b"new", b"reset"))
OPENED = msgspec.convert(opened(process="0001.a", control={"started_at": 0.0}), Opened)


@pytest.fixture
def replay() -> Replay:
    return Replay(OPENED)


@pytest.fixture
def deliveries(replay):
    """The passwords actor's deliveries and output, while its file is replaced and `reset-password` runs."""
    found = []
    for n, (password, reset) in enumerate(((b"old", None), (b"new", None), (b"new", None), (b"new", RESET)), start=1):
        message = msgspec.json.encode(password_files_read(password, Users(), float(n), reset=reset))
        fields = {"at": float(n), "clock": n, "node": "0001", "actor": "passwords", "n": n, "by": None}
        took = Took(**fields, type="PasswordFilesRead", message=msgspec.Raw(message))
        found.append((took, group_by_receiver(replay.deliver(took))))
    return tuple(found)


def test_an_extracted_test_has_no_hash_and_passes(deliveries) -> None:
    assert all(each in str(deliveries) for each in (OLD, NEW, RESET))
    stretch = DeliveryRange(
        opened=OPENED, actor="passwords", first=1, last=4, restored=(), before=(), deliveries=deliveries
    )
    source = generate_test(stretch)
    assert [each for each in (OLD, NEW, RESET) if each in source] == []
    assert outcome(source) is None


@pytest.mark.usefixtures("deliveries")
def test_the_state_has_no_hash(replay) -> None:
    state = str(state_of(replay.actors["passwords"]))
    assert "password#" in state
    assert [each for each in (OLD, NEW, RESET) if each in state] == []
