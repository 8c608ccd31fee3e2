"""The measurements and checks of the benchmark `steady-load`."""

import os
from types import SimpleNamespace

import pytest

from benchmarks.support.resource_usage import Usage, growth

USUAL = Usage(memory_mb=80, threads=22, open_files=37, data_mb=20, trail_mb=1)


@pytest.mark.parametrize(
    ("name", "value"), [("memory_mb", 83), ("threads", 23), ("open_files", 40), ("data_mb", 23), ("trail_mb", 4)]
)
def test_steady_load_benchmark_reports_the_growth_of_each_resource(name, value):
    assert list(growth(USUAL, USUAL._replace(**{name: value}))) == [
        f"{name} grew from {getattr(USUAL, name):.1f} to {value:.1f}"
    ]


def test_steady_load_benchmark_does_not_count_a_brief_peak_or_shrinking_as_growth():
    later = Usage.median([USUAL, USUAL._replace(memory_mb=200, threads=30), USUAL._replace(data_mb=5)])
    assert later == USUAL
    assert list(growth(USUAL, later._replace(memory_mb=60))) == []


def test_steady_load_benchmark_measures_the_audit_trail_size_apart_from_the_data_size(tmp_path):
    for folder, size in (("0001", 3_000_000), ("trail", 1_000_000)):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "file").write_bytes(bytes(size))
    usage = Usage.of(SimpleNamespace(pid=os.getpid(), directory=tmp_path))
    assert (round(usage.data_mb), usage.trail_mb) == (3, 1)
    assert min(usage.memory_mb, usage.threads, usage.open_files) >= 1
