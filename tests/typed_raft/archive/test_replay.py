"""Restores from an archive to a log index or a time."""

import json
from random import Random

import pytest

from actors.snapshots.records import terms_in
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.members import Configuration, Member
from messages.versions import NEWEST
from server.backup import log_sender
from server.backup.format import BackupError
from typed_raft.archive.replay import recover_state
from typed_raft.archive.times import AtIndex, AtTime, parse_target, time_text
from typed_raft.command import main

COMMANDS = """
    SET a \xff\x00; SET b 1 PX 50; DEL a h l; HSET h f 1 g 2; HDEL h f; HEXPIRE h 100 FIELDS 1 g; RPUSH l x y; LPOP l;
    ZADD z 1 m; SADD s m; RENAME h other; XADD x * f v; XGROUP CREATE x g 0 MKSTREAM; XREADGROUP GROUP g c STREAMS x >;
    SETRANGE big 40000 x; APPEND big y; FLUSHDB; FLUSHALL; SWAPDB 0 1; PUBLISH news text; ACL SETUSER ann on nopass
"""


@pytest.mark.parametrize("rig", [{"base_every_s": 8}], indirect=True)
@pytest.mark.parametrize("variant", range(3))
@pytest.mark.sweep
def test_archive_restore_to_every_index_and_time_equals_the_state_at_that_point(rig, variant, monkeypatch) -> None:
    monkeypatch.setattr(log_sender, "REPLY_BYTES", 1)
    monkeypatch.setattr("storage.contents.stored_log.ROWS_MAX", 3)
    random, node, times = Random(variant), rig.node, {}
    for _ in range(70):
        index = node.run(*random.choice(COMMANDS.split(";")).split(), db=random.choice((0, 0, 1)))
        times[index] = node.now_ms
        match random.randrange(16):
            case 0:
                node.elect()
            case 1:
                rig.restart()
            case 2:
                rig.tick()
                node.compact()
            case 3 | 4:
                rig.tick()
    rig.tick()
    assert len(rig.files("base-*")) > 1
    for index, unix_ms in times.items():
        assert rig.state(AtIndex(index)) == rig.state(AtTime(unix_ms)) == node.states[index]
        assert rig.state(AtTime(unix_ms - 1)) == node.states[index - 1]
    assert rig.state() == node.states[node.position.index]
    assert rig.warnings == []


def test_archive_restores_to_a_time_at_which_the_archiver_was_down(rig) -> None:
    kept = rig.node.run("SET", "kept", "1")
    rig.node.now_ms += 5000
    rig.node.run("FLUSHALL")
    flushed_ms = rig.node.now_ms
    rig.restart()
    rig.tick(600)
    assert rig.state(AtTime(flushed_ms - 1000)) == rig.node.states[kept] != rig.state()


def test_snapshot_restored_from_an_archive_has_the_terms_of_its_entries(rig) -> None:
    rig.node.run("SET", "a", "1")
    rig.node.elect()
    rig.tick()
    state = recover_state(rig.archive, None, print)
    assert sorted(terms_in((name.decode(), content.decode()) for name, content in state.rows())) == [(1, 1), (3, 2)]
    assert (state.last.index, state.last.term) == (3, 2)


def test_archive_has_no_client_sessions_and_no_published_messages(rig) -> None:
    changes = (("k/0.0/a", "s2::b"), ("s/id", "1 1 a secret"), ("p/0/news", "secret"))
    rig.node.commit(Entry(term=1, batch=Batch(changes=changes, answers=(), unix_ms=rig.node.now_ms + 1)))
    rig.tick()
    rig.tick(3600)
    assert len(rig.files("base-*")) == 2
    assert not any(b"secret" in path.read_bytes() for path in rig.files())
    assert rig.state() == {"k/0.0/a": "s2::b"}


def test_restore_refuses_a_time_in_an_archive_gap_and_names_the_nearest_possible_ones(rig) -> None:
    node = rig.node
    before = node.run("SET", "a", "1")
    rig.tick()
    last_ms = node.now_ms
    lost = node.run("SET", "a", "2")
    after = node.run("SET", "a", "3")
    node.compact()
    rig.tick(60)
    first_ms = node.now_ms
    rig.tick()
    assert "archive.gap" in rig.events()
    nearest = f"gap; the nearest possible are --until {time_text(last_ms)} and --until {time_text(first_ms)}"
    for unix_ms in (last_ms + 1, first_ms - 1):
        with pytest.raises(BackupError, match=nearest):
            rig.state(AtTime(unix_ms))
    with pytest.raises(BackupError, match=f"--until {before} and --until {after}"):
        rig.state(AtIndex(lost))
    assert rig.state(AtTime(last_ms)) == node.states[before]
    assert rig.state(AtTime(first_ms)) == node.states[after]
    assert main(["verify", str(rig.archive)]) == 0


def test_restore_refuses_time_outside_the_archive(rig) -> None:
    with pytest.raises(BackupError, match=f"latest possible is --until {time_text(rig.node.now_ms)}"):
        rig.state(AtTime(rig.node.now_ms + 1))
    with pytest.raises(BackupError, match=r"earliest possible is --until 2027-01-01T00:00:01\.000Z"):
        rig.state(AtTime(0))


@pytest.mark.parametrize("unit_ms", [1, 1000])
def test_restore_refuses_a_unix_time_given_as_an_index_and_shows_how_to_write_it(rig, unit_ms) -> None:
    index = rig.node.run("SET", "a", "1")
    rig.tick(5)
    number = rig.node.now_ms // unit_ms
    with pytest.raises(BackupError, match=f"If you meant a Unix time, use --until @{number}"):
        rig.state(parse_target(str(number)))
    assert rig.state(parse_target(f"@{number}")) == rig.node.states[index]


def test_restore_reads_the_fraction_of_a_unix_time_as_milliseconds() -> None:
    assert parse_target("@1798278060.25") == AtTime(1_798_278_060_250)


def test_restore_refuses_the_newest_state_until_an_archive_gap_has_its_base_backup(rig) -> None:
    rig.node.run("SET", "a", "1")
    rig.node.compact()
    rig.tick(with_bases=False)
    with pytest.raises(BackupError, match=r"since the last gap\. The latest possible is --until 1, as of"):
        rig.state()


def test_restore_refuses_a_time_near_a_log_entry_without_a_timestamp(rig, capsys) -> None:
    node = rig.node
    before = node.run("SET", "a", "1")
    known_ms = node.now_ms
    flush = node.run("FLUSHALL", has_time=False)
    rig.tick(5)
    rig.tick()
    assert "archive.no_times" in rig.events()
    with pytest.raises(BackupError, match=f"entry {flush} has no time.* before it is --until {before}"):
        rig.state(AtTime(known_ms + 2000))
    assert rig.state(AtTime(known_ms - 1)) == node.states[before - 1]
    assert rig.state(AtIndex(before)) == node.states[before]
    assert rig.state(AtTime(node.now_ms)) == node.states[flush]
    assert main(["catalog", str(rig.archive)]) == 0
    assert f"before {time_text(known_ms + 5100)}  {flush} " in capsys.readouterr().out


def test_restore_refuses_archived_data_of_a_newer_release(rig, monkeypatch) -> None:
    raised = Configuration(members=(Member(node="0001"),), next=2, version=NEWEST + 1)
    rig.node.commit(Entry(term=1, configuration=raised))
    rig.tick(with_bases=False)
    with pytest.raises(BackupError, match=f"segment has data of version {NEWEST + 1}; use a newer release"):
        rig.state()


@pytest.mark.parametrize(
    "text",
    [
        "2026-12-26T09:41:00Z",
        "2026-12-26t09:41z",
        " 2026-12-26 09:41:00 UTC\r\n",
        "2026-12-26 10:41:00 +0100",
        "2026-12-26T04:41:00,000999-05:00",
        "20261226T094100Z",
        "@1798278060",
        "@1798278060.000999",
        "@1798278060000",
    ],
)
def test_restore_time_is_parsed_in_its_usual_formats(text) -> None:
    assert str(parse_target(text)) == "2026-12-26T09:41:00.000Z"


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("2026-12-26T09:41:00", "has no time zone"),
        ("2026-12-26", "has no time zone"),
        ("2026-12-26+01:00", "no time zone"),
        ("2026-12-26T09-10", "no time zone"),
        *(
            (f"2026-12-26T{text}", "neither a log index nor a time")
            for text in ("09.41Z", "09:41.30Z", "09-15", "09:41-15", "09-41-00Z", "09:41:00:30Z")
        ),
        *(
            (text, "neither a log index nor a time")
            for text in ("", "-5", "1.5", "yesterday", "@", "@99999999999999999", "0001-01-01T00:00+05:00")
        ),
    ],
)
def test_invalid_restore_time_is_refused(text, error) -> None:
    with pytest.raises(BackupError, match=error):
        parse_target(text)


def test_archive_catalog_finds_a_flushall_so_that_restore_and_export_can_stop_before_it(
    rig, tmp_path, capsys, monkeypatch
) -> None:
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", "127.0.0.1:1")
    rig.node.run("MSET", "user:1", "Ann", "user:2", "Bob", "other", "x")
    rig.node.run("SET", "short", "x", "PX", "900", db=3)
    flush = rig.node.run("FLUSHALL")
    rig.tick()
    assert main(["catalog", str(rig.archive)]) == 0
    assert capsys.readouterr().out == (
        "Archive of cluster cccccccc\n"
        "from                      to                        entries  base backups\n"
        "2027-01-01T00:00:01.000Z  2027-01-01T00:00:03.300Z  1-4      1\n\n"
        "flushed at                entry  databases  state before it\n"
        "2027-01-01T00:00:02.300Z  4      0,3        --until 3\n"
    )
    assert main(["catalog", str(rig.archive), "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["flushes"] == [
        {"index": flush, "time": "2027-01-01T00:00:02.300Z", "is_exact": True, "databases": [0, 3], "until": flush - 1}
    ]
    monkeypatch.setattr("time.time_ns", lambda: rig.node.now_ms * 1_000_000)
    assert main(["restore", str(rig.archive), "--until", "3", str(tmp_path / "new")]) == 0
    assert capsys.readouterr().out.startswith(
        "Restored 4 keys from cluster cccccccc up to entry 3, whose last write is from 2027-01-01T00:00:02.200Z. "
        "The TTL of 1 of them has run out since."
    )
    assert main(["export", str(rig.archive), "-", "--format", "jsonl", "--until", "3", "--match", "user:*"]) == 0
    assert [json.loads(line)["value"] for line in capsys.readouterr().out.splitlines()] == ["Ann", "Bob"]


def test_base_backup_of_an_archive_is_an_ordinary_backup(rig, tmp_path, capsys) -> None:
    rig.node.run("SET", "a", "1")
    rig.tick(3600)
    base = str(rig.files("base-*")[-1])
    assert main(["verify", base]) == main(["restore", base, str(tmp_path / "new")]) == 0
    assert main(["export", base, str(tmp_path / "keys.jsonl")]) == 0
    assert json.loads((tmp_path / "keys.jsonl").read_text())["key"] == "a"
    for command in (["restore", base, str(tmp_path / "other")], ["export", base, "-"], ["export", "db1:7001", "-"]):
        with pytest.raises(SystemExit):
            main([*command, "--until", "2"])
        assert "--until needs the directory of an archive" in capsys.readouterr().err
