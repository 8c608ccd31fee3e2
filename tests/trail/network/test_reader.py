"""Reading the network trail: all of it, up to a truncated end, or a one-line error."""

import pytest

from trail.network.events import FILE, RunBegan, RunNoted
from trail.network.reader import CaptureError, lines_of

BEGAN = (
    b'{"event":"run.began","at":1.5,"format":1,"wall":0.0,"scenario":"x","program":"y","seed":1,"start_wait":5.0,'
    b'"replicas":["0000"],"clients":[],"later":"unknown fields are for later versions"}\n'
)
NOTED = b'{"event":"run.noted","at":2.5,"text":"all partitions end"}\n'


def read(tmp_path, content):
    (tmp_path / FILE).write_bytes(content)
    return list(lines_of(tmp_path))


def test_network_trail_events_carry_their_line_numbers(tmp_path):
    (first, second) = read(tmp_path, BEGAN + NOTED)
    assert (first.number, type(first.event), first.event.seed) == (1, RunBegan, 1)
    assert (second.number, second.event) == (2, RunNoted(2.5, text="all partitions end"))


def test_truncated_last_line_of_a_network_trail_is_ignored(tmp_path):
    assert len(read(tmp_path, BEGAN + NOTED[:-9])) == 1


@pytest.mark.parametrize(
    ("content", "sentence"),
    [
        (BEGAN + NOTED[:-9] + b"\n" + NOTED, f"{FILE}:2: not a valid network event"),
        (BEGAN + b'{"event":"run.danced","at":1}\n', f"{FILE}:2: not a valid network event"),
        (NOTED, "is not a run.began event"),
        (BEGAN.replace(b'"format":1', b'"format":2'), "is of format 2; this program reads 1."),
    ],
)
def test_unreadable_network_trail_line_is_reported_with_its_position(tmp_path, content, sentence):
    with pytest.raises(CaptureError, match=sentence):
        read(tmp_path, content)
