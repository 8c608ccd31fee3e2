"""The newest run is the one that began last, whichever was written last."""

import json
import os

import pytest

from audit.reading.selection import newest_run
from trail.format import VIRTUAL


@pytest.mark.parametrize(
    ("headers", "is_newest"),
    [
        ({"0000": {"wall": 100}}, False),
        ({"0000": {"wall": 100}, "0000.part2": {"wall": 800}}, False),
        ({"0000": {"wall": 100}, "0001": {"wall": 100}, "0001.2": {"wall": 800}}, False),
        ({"network": {"wall": 100}}, False),
        ({"0000": {"wall": 100}, "0000.2": {"wall": 800}}, True),
        ({"0000": {"wall": 100, "version": VIRTUAL}, "network": {"wall": 0}}, True),
        ({"0000": "damaged"}, True),
    ],
)
def test_run_that_was_written_last_is_the_newest_only_if_it_began_last(tmp_path, headers, is_newest):
    for run, files, written_at in (("ended", {"0000": {"wall": 500}}, 600), ("written", headers, 900)):
        (tmp_path / run).mkdir()
        for name, header in files.items():
            path = tmp_path / run / f"{name}.jsonl"
            path.write_text(json.dumps(header) + "\n")
            os.utime(path, (written_at, written_at))
    assert newest_run(tmp_path).name == ("written" if is_newest else "ended")
