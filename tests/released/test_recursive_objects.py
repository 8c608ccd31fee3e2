"""An object of five recursive kinds opens and migrates, whether its description is spelled out or folded."""

import json
import tarfile
from pathlib import Path

import pytest

from tests.typed_raft.objects.local_objects import hashes
from tests.typed_raft.objects.workflows import nested, workflows

ORDER = [0, 1, 2, 3, 4, 0]
ARCHIVES = ["recursive_1_0_0.tar.xz", "recursive_folded.tar.xz"]


def opened(module, name):
    with tarfile.open(Path(__file__).with_name(name)) as archive:
        hashes(project := module.Project.local()).update(json.load(archive.extractfile("hashes.json")))
    return project


@pytest.mark.parametrize("name", ARCHIVES)
def test_object_serves_and_has_a_folded_description_after_its_next_write(name):
    project = opened(module := workflows(5), name)
    assert project.get("a") == nested(module, ORDER, 2)
    project.put("b", module.Task(1))
    assert len(hashes(project)[""]["$schema"]) < 5000
    assert dict(project.flows) == {"a": nested(module, ORDER, 2), "b": module.Task(1)}


@pytest.mark.parametrize("name", ARCHIVES)
def test_migration_reaches_every_depth(name):
    module = workflows(5, "Convert('flows.*.<Task>.wait', to_ms, affects=[])")
    assert opened(module, name).get("a") == nested(module, ORDER, 2000)
