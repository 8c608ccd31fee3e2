"""`typed-raft upgrade` names the oldest release that can still run."""

import re

import pytest

from messages.versions import FIRST, NEWEST
from storage.schema import VERSION, VERSION_WITH_RESULTS, VERSIONS_OF_CLUSTERS
from tests.layout import ROOT
from typed_raft.admin.releases import oldest_release
from typed_raft.cli import members


def test_each_data_version_is_listed_with_its_commit():
    page = (ROOT / "tests/released/README.md").read_text("utf-8")
    listed = re.findall(r"\| (?:`[0-9a-f]{7}`|this release) \| ([\d, ]+) \|", page)
    assert set(map(int, ",".join(listed).split(","))) == {1, VERSION, VERSION_WITH_RESULTS, *VERSIONS_OF_CLUSTERS}


def test_oldest_releases_agree_with_the_manual():
    rows = re.findall(r"(\d+) \| (\d+\.\d+\.\d+) \|", (ROOT / "docs/upgrading.md").read_text("utf-8"))
    for version in range(FIRST, NEWEST + 1):
        assert oldest_release(version) == next(release for highest, release in rows if int(highest) >= version)


@pytest.mark.parametrize(
    ("applied", "supported", "text"),
    [
        (16, 16, "The data version is 16, and the oldest release that can run it is 0.8.0."),
        (9, 14, "The data version is 14, and the oldest release that can run it is 0.4.0."),
        (NEWEST + 3, NEWEST + 3, "An older release must support the data version that 'typed-raft members' shows."),
    ],
    ids=["leader", "lagging follower of an older release", "newer release"],
)
def test_upgrade_reports_the_version_of_the_nodes_not_of_the_command(applied, supported, text, monkeypatch, capsys):
    listed = {"data_version": applied, "members": [{"knows": supported}, {"knows": None}]}
    monkeypatch.setattr(members, "node_from", lambda _: (None, None, ()))
    monkeypatch.setattr(members, "request_change", lambda *_, **__: None)
    monkeypatch.setattr(members, "members_of", lambda *_: listed)
    assert members.upgrade(["127.0.0.1:1"]) == 0
    assert capsys.readouterr().out.endswith(f"{text}\n")
