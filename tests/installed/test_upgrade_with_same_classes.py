"""Nodes of two releases that serve the same files must not report `classes_differ`."""

import pytest

from tests.installed.environment import ROOT, Environment
from tests.installed.releases import PREVIOUS, release_of

pytestmark = pytest.mark.processes

PRINT_DIGEST = """
from seat_reservation import Theatre
from typed_raft.objects.worker.loading import digest_of
print(digest_of(Theatre))
"""


def test_class_has_the_same_digest_as_in_the_previous_release(
    installed: Environment, tmp_path_factory: pytest.TempPathFactory
) -> None:
    older, newer = (
        each.run("python", "-B", "-c", PRINT_DIGEST, PYTHONPATH=str(ROOT / "examples"))
        for each in (release_of(PREVIOUS, tmp_path_factory.getbasetemp()), installed)
    )
    assert (older.returncode, newer.returncode) == (0, 0), older.stderr + newer.stderr
    assert newer.stdout == older.stdout
