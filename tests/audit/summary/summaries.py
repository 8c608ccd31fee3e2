"""The summary of trails that a test has built, and its sentences."""

from pathlib import Path
from typing import Final

from audit.reading.directory import read
from audit.summary.anomalies import anomalies_of
from audit.summary.collector import Summary, summary_of
from tests.audit.trails import Replica

NOW_S: Final = 4e9
"""Long after any test has written its trails, in seconds since 1970."""


def sentences(summary: Summary) -> list[str]:
    return [anomaly.sentence for anomaly in anomalies_of(summary)]


def written(tmp_path: Path, *cluster: Replica) -> Summary:
    for replica in cluster:
        replica.write(tmp_path)
    return summary_of(read(tmp_path), now_s=NOW_S)
