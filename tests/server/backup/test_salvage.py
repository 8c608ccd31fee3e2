"""Restoring a new cluster from the data directories of stopped replicas."""

from contextlib import closing

import pytest

from actors.snapshots.records import configuration_record
from kvstore.store.state import AppliedState
from messages.entry import Entry, Write
from messages.members import Configuration, Member
from server.backup.image import open_image
from server.backup.restore import adopt_restored, restored_fingerprint
from storage import SqliteStorage
from storage.schema import VERSION_OF_CLUSTERS
from tests.released.archives import CLUSTERS, REPLICAS, holds, records_of_replica, scripts, unpacked
from tests.server.backup.reading import ask
from typed_raft.cli.restore import main

MEMBERS = ("0001", "0002", "0003")


def wrote(directory, me: str, term: int, *values: str) -> None:
    """Create a replica of a three-node cluster whose log has these values."""
    with closing(SqliteStorage.open(directory, me=me, cluster=MEMBERS)) as storage:
        storage.save_hard_state(term, None)
        entries = (Entry(term=1, write=Write(client="0015", MID=value, key="k", value=value)) for value in values)
        storage.append((*entries, Entry(term=term)))
        storage.sync()


def began(directory) -> AppliedState:
    adopt_restored(directory, "0001", ("0002",))
    return records_of_replica(directory, "0001", ("0002",))


def test_restore_from_data_directories_takes_the_most_up_to_date_log(tmp_path, capsys) -> None:
    wrote(tmp_path / "old", "0001", 2, "a", "b", "c", "d")
    wrote(tmp_path / "old", "0002", 3, "a", "é")
    assert main(["--from", str(tmp_path / "old"), str(tmp_path / "new")]) == 0
    assert "Restored 1 key from node 0002" in capsys.readouterr().out
    assert ask(began(tmp_path / "new"), "GET", "k") == "$2\r\nÃ©\r\n"


def test_restore_from_the_data_directories_of_a_minority_requires_the_incomplete_flag(tmp_path, capsys) -> None:
    wrote(tmp_path / "old", "0001", 2, "a")
    assert main(["--from", str(tmp_path / "old"), str(tmp_path / "new")]) == 2
    assert "Found only 0001 of the voters 0001, 0002, 0003," in capsys.readouterr().err
    assert main(["--incomplete", "--from", str(tmp_path / "old"), str(tmp_path / "new")]) == 0


@pytest.mark.parametrize("record", ["b/0002/DISPUTED-0001", "a/0001/DISPUTED-0002", "a/0001/QUARANTINED-0002"])
def test_restore_does_not_choose_between_directories_whose_data_differs(tmp_path, capsys, record) -> None:
    wrote(tmp_path / "a", "0001", 2, "a")
    wrote(tmp_path / "b", "0002", 2, "b")
    (tmp_path / record).touch()
    arguments = ["--incomplete", "--from", str(tmp_path / "b"), str(tmp_path / "new")]
    assert main(["--from", str(tmp_path / "a"), *arguments]) == 2
    assert "differs from that in" in capsys.readouterr().err
    assert main(arguments) == 0


def changed(directory, me: str, founders: tuple[str, ...], *standings: str) -> None:
    """Create a node whose log gives the members these roles."""
    members = tuple(Member(node=f"{number:04}", standing=each) for number, each in enumerate(standings, 1))
    entry = Entry(term=2, configuration=Configuration(members=members, next=len(members) + 1))
    with closing(SqliteStorage.open(directory, me=me, cluster=founders, version=VERSION_OF_CLUSTERS)) as storage:
        storage.save_hard_state(2, None)
        storage.append((entry,))
        storage.sync()


def test_restore_from_data_directories_needs_a_majority_of_the_latest_membership_and_discards_that(
    tmp_path, capsys
) -> None:
    changed(tmp_path / "1", "0001", ("0001",), "voter", "voter", "voter", "learner")
    arguments = ["--from", str(tmp_path / "1"), str(tmp_path / "new")]
    assert main(arguments) == 2
    assert "Found only 0001 of the voters 0001, 0002, 0003," in capsys.readouterr().err
    changed(tmp_path / "4", "0004", ("0001", "0004"), "voter", "voter", "voter", "learner")
    assert main(["--from", str(tmp_path / "4"), *arguments]) == 2
    changed(tmp_path / "2", "0002", ("0001", "0002"), "voter", "voter", "voter", "learner")
    assert main(["--from", str(tmp_path / "2"), *arguments]) == 0
    with open_image(tmp_path / "new" / "restored" / "0000") as image:
        assert image.configuration is None


def test_restore_from_data_directories_does_not_pass_over_one_with_writes_that_the_others_lack(
    tmp_path, capsys
) -> None:
    for number in 1, 2:
        changed(tmp_path / str(number), f"000{number}", ("0001", "0002"), "voter", "voter")
    (tmp_path / "1" / "0001" / "DIVERGED").touch()
    assert main(["--from", str(tmp_path / "1"), "--from", str(tmp_path / "2"), str(tmp_path / "new")]) == 2
    assert "has committed writes that" in capsys.readouterr().err
    assert main(["--from", str(tmp_path / "1"), "--incomplete", str(tmp_path / "new")]) == 0


def test_restore_from_a_majority_that_knows_of_a_diverged_voter_requires_the_incomplete_flag(tmp_path, capsys) -> None:
    for node in "0001", "0002":
        wrote(tmp_path / "old", node, 2, "a")
    (tmp_path / "old" / "0001" / "DIVERGED-0009").touch()  # a removed node
    assert main(["--from", str(tmp_path / "old"), str(tmp_path / "first")]) == 0
    (tmp_path / "old" / "0002" / "DIVERGED-0003").touch()
    arguments = ["--from", str(tmp_path / "old"), str(tmp_path / "new")]
    assert main(arguments) == 2
    assert "keep the data of 0003:" in capsys.readouterr().err
    assert main(["--incomplete", *arguments]) == 0


def test_restore_from_data_directories_omits_the_configuration_record_of_a_snapshot(tmp_path) -> None:
    configuration = Configuration(members=(Member(node="0001"), Member(node="0002")), next=3)
    records = (configuration_record(configuration), ("t/0000000000000001", "1"))
    with closing(SqliteStorage.open(tmp_path, me="0001", cluster=("0001",), version=VERSION_OF_CLUSTERS)) as storage:
        storage.save_hard_state(1, None)
        storage.stage_records(0, records)
        storage.install_snapshot(5, 1, records)
        storage.sync()
    with open_image(tmp_path / "0001") as image:
        assert image.voters == ("0001", "0002")
        assert [name for name, _ in image.rows] == [b"t/0000000000000001"]


def test_restore_from_data_directories_refuses_replicas_of_two_clusters(tmp_path, capsys) -> None:
    wrote(tmp_path / "old", "0001", 2, "a")
    with closing(SqliteStorage.open(tmp_path / "other", me="0002", cluster=("0002",))):
        pass
    assert main(["--from", str(tmp_path / "old"), "--from", str(tmp_path / "other"), str(tmp_path / "new")]) == 2
    assert "belong to different clusters" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["nothing", "new"], "Cannot read nothing: no such file or directory."),
        (["--from", "nothing", "new"], "nothing contains no replica data."),
        (["a file", "new"], "a file is not a typed-raft backup."),
        (["a file", "a file"], "a file is not empty; use a new directory."),
        (["a file", "a node"], "a node already belongs to a node; use a new directory."),
    ],
)
def test_restore_refuses_an_invalid_source_or_target_with_the_reason(
    arguments, sentence, tmp_path, monkeypatch, capsys
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a file").write_text("REDIS0011 and more")
    (tmp_path / "a node").mkdir()
    (tmp_path / "a node" / "node.json").write_text("{}")
    assert main(arguments) == 2
    assert capsys.readouterr().err == f"{sentence}\n"
    assert (tmp_path / "new").exists() == (arguments == ["a file", "new"])  # it may be a damaged backup


@pytest.mark.parametrize("archive", [*CLUSTERS, *REPLICAS], ids=lambda archive: archive.name)
def test_restore_from_data_directories_reads_every_released_storage_format(archive, tmp_path) -> None:
    values = unpacked(archive, tmp_path)
    old = tmp_path / "node" / "data" if archive in REPLICAS else tmp_path / "node"
    assert main(["--incomplete", "--from", str(old), str(tmp_path / "new")]) == 0
    if archive in REPLICAS:  # its clients had text
        values = [[db, *(text.encode().decode("latin-1") for text in texts), -1] for db, *texts, _ in values]
    holds(began(tmp_path / "new"), values, scripts(tmp_path))


def test_directories_restored_from_the_same_data_share_a_fingerprint(tmp_path) -> None:
    wrote(tmp_path / "old", "0001", 2, "a")
    for name in ("one", "two"):
        assert main(["--incomplete", "--from", str(tmp_path / "old"), str(tmp_path / name)]) == 0
    assert (
        restored_fingerprint(tmp_path / "one")
        == restored_fingerprint(tmp_path / "two")
        != restored_fingerprint(tmp_path / "none")
        == ""
    )
