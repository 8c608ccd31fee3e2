"""The replies to one client's pipeline are bounded in size, and other clients are not affected."""

from actors.settings import CLUSTER
from kvstore.store.request_batch import CLIENT_REPLY_CHARACTERS_MAX, REPLIES_TOO_LONG
from messages.kvstore.gateway import Received
from tests.kvstore.commands.reference import request
from tests.kvstore.stage import Stage


class Reader:
    """A client that counts the bytes and the errors that it receives."""

    def __init__(self) -> None:
        self.node = None
        self.latest = 0.0
        self.size = 0
        self.refusals = 0

    def hears(self, connection, data) -> None:
        del connection
        self.size += len(data)
        self.refusals += data.count(REPLIES_TOO_LONG.encode())


def prepare(stage: Stage, reader: Reader, connection: int, *words: str) -> None:
    """Send a write, and then enough short requests to open the session's window for pipelining."""
    for data in (request(*words), request("GET", "none") * 100):
        stage.tell("0000", Received(connection=connection, data=data))
        stage.cluster.run(3)
    reader.size = 0


def test_pipeline_whose_combined_reply_is_too_long_gets_all_replies_one_by_one() -> None:
    stage, greedy = Stage(1, 1, CLUSTER), Reader()
    connection, value = stage.connect(greedy, "0000"), "v" * 8_000_000
    prepare(stage, greedy, connection, "SET", "large", value)
    stage.tell("0000", Received(connection=connection, data=request("GET", "large") * 7 + request("GET", "none")))
    for _ in range(8):
        stage.cluster.run(1)
        stage.tell("0000", Received(connection=connection, data=b""))  # it has read all
    frame = len(b"$8000000\r\n\r\n")
    assert (greedy.size, greedy.refusals) == (7 * (len(value) + frame) + len(b"$-1\r\n"), 0)


def test_pipeline_beyond_the_reply_size_limit_gets_errors_without_affecting_other_clients() -> None:
    stage, greedy, other = Stage(1, 1, CLUSTER), Reader(), Reader()
    connection, another = stage.connect(greedy, "0000"), stage.connect(other, "0000")
    value = "v" * 8_000_000
    prepare(stage, greedy, connection, "RPUSH", "large", value)
    stage.tell("0000", Received(connection=connection, data=request("LRANGE", "large", "0", "0") * 1000))
    stage.tell("0000", Received(connection=another, data=request("GET", "none") * 3))
    stage.cluster.run(3)
    assert CLIENT_REPLY_CHARACTERS_MAX < greedy.size < CLIENT_REPLY_CHARACTERS_MAX + 2 * len(value)
    assert greedy.refusals == 1000 - (greedy.size // len(value))
    assert (other.size, other.refusals) == (3 * len(b"$-1\r\n"), 0)
