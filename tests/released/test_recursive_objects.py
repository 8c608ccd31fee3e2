"""An object of five recursive kinds opens and migrates, whether its description is spelled out or folded."""

import json
import tarfile
import zlib
from pathlib import Path
from unittest.mock import patch

import pytest

from tests.typed_raft.objects.in_process import ClockedStore
from tests.typed_raft.objects.local_objects import hashes
from tests.typed_raft.objects.workflows import nested, workflows
from typed_raft.objects import timers
from typed_raft.objects.execution import callers
from typed_raft.objects.versions.schema import StatedVersion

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


def test_call_has_the_digest_of_release_1_1_0():
    store = ClockedStore((module := workflows(5)).Project)
    (project := module.Project.open(store, "main")).put("a", module.Task(1))
    project.get("a")
    marks = [each.arguments[1:33].replace(" ", "0").replace("\t", "1") for each in store.host.calls]
    assert [int(each, 2) for each in marks] == [0xD64D8495, 0x55B95A68]


def storing_timers(form):
    """Return a context in which commands store timers in the long form of release 1.1.0 (0), or as usual (1)."""
    forms = StatedVersion.timer_forms
    return patch.object(StatedVersion, "timer_forms", forms if form else property(lambda it: forms.__get__(it)[:1]))


def test_timer_is_folded_and_neither_that_form_nor_the_long_one_needs_a_comparison(monkeypatch):
    monkeypatch.delattr(callers, "_misreading")
    store = ClockedStore((module := workflows(5)).Project)
    project = module.Project.open(store, "main")
    for version in 0, 1:
        with storing_timers(form=version):
            project.put_later(str(version), nested(module, ORDER, version))
    store.advance(2)
    before, after = (each.version.encode() for each in store.host.calls if each.attempt)
    assert (len(before), zlib.crc32(before)) == (325_944, 0x21585860)
    assert len(after) < 5000
    for version in 0, 1:
        assert project.get(str(version)) == nested(module, ORDER, version)


def test_listing_of_timers_decodes_no_description_of_release_1_1_0(monkeypatch):
    sizes, decode = [], timers.decode_json
    monkeypatch.setattr(timers, "decode_json", lambda raw, cls: sizes.append(len(raw)) or decode(raw, cls))
    store = ClockedStore((module := workflows(5)).Project)
    project = module.Project.open(store, "main")
    for version in 0, 1:
        with storing_timers(form=version):
            project.put_later(str(version), module.Task(1))
    assert [each.error for each in project.list_timers()] == ["", ""]
    assert sum(sizes) < 5000


def test_changed_caller_states_a_folded_version():
    store, new = ClockedStore(workflows(5).Project), workflows(5, first="steps: list[Step]\n    note: str = ''")
    new.Project.open(store, "main").put("a", new.Task(1))
    assert [len(each.arguments) > 5000 for each in store.host.calls] == [False, False]
