"""An object with generated types equals a plain Python model: after each change, and with each version of its class."""

import pytest

from tests.sizes import sized
from tests.typed_raft.objects.models import check_in_new_processes, check_values, check_versions
from tests.typed_raft.objects.seeded_types import RECORDS

pytestmark = pytest.mark.sweep


@pytest.mark.processes
def test_each_read_gives_the_value_type_and_order_of_the_model_also_in_a_new_process():
    results = []
    for seed in range(sized(500, sample=60)):
        print("seed", seed)
        results.append(check_values(seed))
    assert check_in_new_processes(results) == []


@pytest.mark.parametrize("record", RECORDS)
def test_added_field_is_saved_by_newer_classes_and_kept_by_an_older_one(record):
    for seed in range(sized(50, sample=3)):
        print("seed", seed)
        check_versions(seed, record)
