"""`typed-raft upgrade` names the data version that it has reached."""

import re

import pytest

from messages.versions import FIRST, NEWEST
from storage.schema import VERSION, VERSION_WITH_MACHINE, VERSION_WITH_RESULTS, VERSIONS_OF_CLUSTERS
from tests.layout import ROOT
from typed_raft.cli import members


def test_each_data_version_is_listed_with_its_commit():
    page = (ROOT / "tests/released/README.md").read_text("utf-8")
    listed = re.findall(r"\| (?:`[0-9a-f]{7}`|this release) \| ([\d, ]+) \|", page)
    assert set(map(int, ",".join(listed).split(","))) == {
        1,
        VERSION,
        VERSION_WITH_RESULTS,
        VERSION_WITH_MACHINE,
        *VERSIONS_OF_CLUSTERS,
    }


@pytest.mark.parametrize(
    ("applied", "supported"),
    [(NEWEST, NEWEST), (FIRST, NEWEST), (NEWEST + 3, NEWEST + 3)],
    ids=["leader", "lagging follower", "newer release"],
)
def test_upgrade_reports_the_version_of_the_nodes_not_of_the_command(applied, supported, monkeypatch, capsys):
    listed = {"data_version": applied, "members": [{"knows": supported}, {"knows": None}]}
    monkeypatch.setattr(members, "node_from", lambda _: (None, None, ()))
    monkeypatch.setattr(members, "request_change", lambda *_, **__: None)
    monkeypatch.setattr(members, "members_of", lambda *_: listed)
    assert members.upgrade(["127.0.0.1:1"]) == 0
    assert capsys.readouterr().out.endswith(f"The data version is {supported}.\n")
