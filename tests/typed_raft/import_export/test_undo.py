"""`typed-raft import` from an archive or a backup, into a real node."""

import shlex
import threading
import time
from contextlib import closing

import pytest

import typed_raft
from tests.harness.archiver import ArchiverProcess
from typed_raft import Map, Replicated, command, query
from typed_raft.archive.replay import recover_state
from typed_raft.command import main
from typed_raft.import_export.errors import OutageError
from typed_raft.import_export.importer import Importer
from typed_raft.import_export.target import Target
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes


class Shop(Replicated):
    orders: Map[int, str]
    invoices: Map[int, str]
    complaints: Map[int, str]
    count: int = 0

    @command
    def place(self, customer: str, how_many: int) -> None:
        for _ in range(how_many):
            self.count += 1
            self.orders[self.count] = self.invoices[self.count] = customer

    @command
    def complain(self) -> None:
        self.complaints[self.count] = self.orders.get(self.count, "")

    @query
    def is_consistent(self) -> bool:
        orders = dict(self.orders.items())
        has_complained = all(orders.get(number, "") == each for number, each in self.complaints.items())
        return has_complained and orders == dict(self.invoices.items()) and len(orders) == self.count


@pytest.fixture(scope="module")
def archived(tmp_path_factory):
    """A client, the node's address, its archive, and the options that select the archive's newest entry."""
    archive = tmp_path_factory.mktemp("undo") / "archive"
    with (
        LocalCluster(1, objects=[Shop], options=["--script-time-limit", "30s"]) as cluster,
        typed_raft.connect(cluster.addresses, decode_responses=True) as store,
    ):
        with closing(ArchiverProcess(archive, cluster.addresses[0])) as archiver:
            archiver.start()
            Shop.open(store, "main").place("ann", 2500)
            store.mset({"user:1": "ann", "user:2": "bob", "other": "1"})
            store.mset({"mail:ann@h": "1", "mail:bob@h": "2", "https://h/a?b": "3", "https://h/a": "4"})
            archiver.wait_until_complete(int(1000 * time.time()) + 1)
        yield store, cluster.addresses[0], archive, ["--until", str(recover_state(archive, None, print).index)]


@pytest.fixture
def undo(archived, capsys):
    """A function that imports the archived state, and returns the lines of the output."""
    store, address, archive, until = archived
    store.flushall()

    def run(*options: str) -> list[str]:
        assert main(["import", str(archive), address, *until, "--replace", *options]) == 0
        return capsys.readouterr().out.splitlines()

    return run


def test_undo_keeps_an_object_consistent_while_the_application_runs(archived, undo) -> None:
    shop, done, verdicts = Shop.open(archived[0], "main"), threading.Event(), []

    def application() -> None:
        while not done.is_set():
            shop.place("bob", 1)
            shop.complain()
            verdicts.append(shop.is_consistent())

    (thread := threading.Thread(target=application)).start()
    try:
        undo()
    finally:
        done.set()
        thread.join()
    assert {*verdicts, shop.is_consistent()} == {True}
    assert shop.count >= 2500


def test_dry_run_lists_what_the_undo_then_changes(archived, undo) -> None:
    store = archived[0]
    undo()
    store.mset({"user:1": "wrong", "user:3": "new", "other": "2"})
    store.delete("user:2")
    *changes, summary, counts, rest = undo("--match", "user:*", "--dry-run")
    assert sorted(changes) == ['create key "user:2"', 'replace key "user:1"']
    assert summary.startswith("Would import 2 keys (2 string), up to entry ")
    assert counts == "Keys to be created: 1; overwritten: 1; left over, as only the cluster has them: 1."
    assert rest.startswith("Not undone: users")
    assert store.get("user:1") == "wrong"
    undo("--match", "user:*")
    assert store.mget("user:1", "user:2", "user:3", "other") == ["ann", "bob", "new", "2"]


@pytest.mark.parametrize("options", [[], ["--dry-run"], ["--match", "object:Shop:main"]])
def test_undo_names_the_later_objects_of_a_restored_class_and_leaves_them(archived, undo, options) -> None:
    store = archived[0]
    assert not [each for each in undo() if "Later" in each]
    for name in "main", "zoë", "a", "b", "ünal":
        Shop.open(store, name).place("bob", 1)
    store.set("object:Photo:1", "no object")
    store.delete("object:Shop:a")  # its Maps remain
    *_, later, advice = (each for each in undo(*options) if "objects" in each)
    named = '"object:Shop:a", "object:Shop:b", "object:Shop:zoë", ...'
    assert later == f'Later objects of the class "Shop", which stay: 4 ({named}).'
    assert "delete_object()" in advice
    assert Shop.open(store, "ünal").count == 1
    for name in "zoë", "a", "b", "ünal":
        Shop.open(store, name).delete_object()
    assert not [each for each in undo(*options) if "Later" in each]


def test_undo_names_an_object_that_is_created_after_its_check(archived, undo, monkeypatch) -> None:
    write = Importer.write

    def late_write(*arguments):
        Shop.open(archived[0], "late").place("bob", 1)
        write(*arguments)

    monkeypatch.setattr(Importer, "write", late_write)
    assert 'Later objects of the class "Shop", which stay: 1 ("object:Shop:late").' in undo()


def test_undo_without_options_lists_later_writes_and_objects_and_writes_nothing(archived, undo, capsys) -> None:
    store, address, archive, until = archived
    words = ["import", str(archive), address, *until]
    store.set("user:1", "changed")
    Shop.open(store, "zoë").place("bob", 1)
    before = set(store.keys())
    assert (main(words), set(store.keys()), store.get("user:1")) == (1, before, "changed")
    said = capsys.readouterr().err
    assert 'Conflict: key "user:1" exists' in said
    assert 'Conflict: object "object:Shop:zoë" was created later' in said
    store.delete("user:1")
    assert (main(words), store.get("other")) == (1, None)
    Shop.open(store, "zoë").delete_object()
    assert (main(words), store.get("user:1")) == (0, "ann")
    assert "To undo this import" in capsys.readouterr().out


@pytest.mark.parametrize("failure", [OutageError("The cluster is unavailable."), KeyboardInterrupt()])
def test_undo_is_complete_although_its_search_for_later_objects_fails(archived, undo, monkeypatch, failure) -> None:
    scan, searches = Target.scan, []

    def failing_scan(target, db, pattern, subject):
        if "later" in subject:
            searches.append(db)
            raise failure
        return scan(target, db, pattern, subject)

    undo()
    before = (shop := Shop.open(archived[0], "main")).count
    shop.place("bob", 1)
    monkeypatch.setattr(Target, "scan", failing_scan)
    undo()
    assert (shop.count, searches) == (before, [0])


def test_match_of_one_map_selects_its_whole_object_in_import_and_export(archived, undo, tmp_path) -> None:
    store, address, archive, _ = archived
    undo("--match", "*/orders")
    keys = set(store.keys())
    assert Shop.open(store, "main").is_consistent()
    assert "object:Shop:main/invoices" in keys
    assert "other" not in keys
    for number, (exported, imported) in enumerate([(["--match", "*/orders"], []), ([], ["--match", "*/orders"])]):
        store.flushall()
        assert main(["export", str(archive), str(tmp_path / f"{number}.jsonl"), *exported]) == 0
        assert main(["import", str(tmp_path / f"{number}.jsonl"), address, *imported]) == 0
        assert set(store.keys()) == keys


def test_backup_is_imported_but_overwrites_only_on_request(archived, undo, tmp_path, capsys) -> None:
    store, address, _, until = archived
    undo()
    backup = str(tmp_path / "monday.backup")
    assert main(["backup", address, backup]) == 0
    store.set("other", "2")
    assert (main(["import", backup, address]), store.get("other")) == (1, "2")
    assert (main(["import", backup, address, "--replace"]), store.get("other")) == (0, "1")
    with pytest.raises(SystemExit):
        main(["import", backup, address, *until])
    assert "--until needs" in capsys.readouterr().err


def test_undo_leaves_a_lock_with_its_current_holder(archived, tmp_path, capsys) -> None:
    store, address, *_ = archived
    store.flushall()
    backup, own = str(tmp_path / "b"), {"api:token": "7", "api:owner": "ann", "api:lease:1": "1"}
    store.mset(own)
    with typed_raft.Lock(store, "api:lock", ttl_s=3600):
        assert main(["backup", address, backup]) == 0
    store.delete(*own)
    with typed_raft.Lock(store, "api:lock", ttl_s=3600):
        held = {key: store.dump(key) for key in store.keys("*")}
        for options in ([], ["--match", "*:queue"]):
            assert main(["import", backup, address, "--replace", *options]) == 0
            assert {key: store.dump(key) for key in store.keys("*") if key not in own} == held
    assert store.mget(own) == list(own.values())
    assert [each for each in capsys.readouterr().out.splitlines() if "locks" in each] == [
        f"Left out as keys of locks: {count}." for count in (5, 1)
    ]


def test_undo_reports_a_key_that_stays_because_its_old_ttl_has_run_out(archived, tmp_path, capsys, monkeypatch) -> None:
    store, address, *_ = archived
    store.flushall()
    for name in ("renewed", "gone"):
        store.set(name, "old", ex=3600)
    assert main(["backup", address, str(tmp_path / "b")]) == 0
    later_ms = store.pexpiretime("gone") + 1
    monkeypatch.setattr(Target, "now_ms", lambda _: later_ms)
    store.flushall()
    store.set("renewed", "new")
    capsys.readouterr()
    for options in (["--dry-run"], []):
        assert main(["import", str(tmp_path / "b"), address, "--replace", *options]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0] == 'keep key "renewed": its old TTL has run out'
    assert lines[-2] == "Expired keys that exist in the cluster, and keep their current values: 1."
    assert store.mget("renewed", "gone") == ["new", None]


@pytest.mark.parametrize("command", ["backup", "export"])
def test_match_selects_no_siblings_of_a_key_that_is_only_named_like_an_object(archived, tmp_path, command) -> None:
    store, address, *_ = archived
    store.flushall()
    store.mset({"object:Photo:1": "a", "object:Photo:1/small": "b", "object:Photo:1/large": "c"})
    assert main([command, address, source := str(tmp_path / ("b" if command == "backup" else "b.jsonl"))]) == 0
    for pattern, key in (("*/small", "object:Photo:1/small"), ("*:1", "object:Photo:1")):
        store.flushall()
        assert main(["import", source, address, "--match", pattern]) == 0
        assert store.keys() == [key]


def test_undo_to_a_state_that_the_archive_lacks_writes_nothing(archived, capsys) -> None:
    store, address, archive, _ = archived
    store.flushall()
    assert main(["import", str(archive), address, "--until", "99999999"]) == 2
    assert "does not have the state" in capsys.readouterr().err
    assert store.dbsize() == 0


@pytest.mark.parametrize("form", ["--match {}", "--match={}", "--mat {}"])
@pytest.mark.parametrize("pattern", ["mail:ann@*", "https://h/a?b"])
def test_match_pattern_that_resembles_a_url_with_a_password_is_unchanged(archived, undo, form, pattern) -> None:
    undo(*form.format(pattern).split())
    assert archived[0].keys() == [pattern.replace("*", "h")]


def test_archive_of_another_cluster_overwrites_only_on_request(archived, capsys) -> None:
    _, _, archive, until = archived
    with LocalCluster(1) as other, typed_raft.connect(other.addresses, decode_responses=True) as store:
        store.set("other", "2")
        arguments = ["import", str(archive), other.addresses[0], *until, "--match", "other"]
        assert (main(arguments), store.get("other")) == (1, "2")
        assert "--replace overwrites" in capsys.readouterr().err
        assert (main([*arguments, "--replace"]), store.get("other")) == (0, "1")


def test_printed_command_takes_an_undo_back_and_spares_locks_and_ephemeral_keys(archived, tmp_path, capsys) -> None:
    store, address, *_ = archived
    store.flushall()
    with closing(ArchiverProcess(tmp_path / "archive", address)) as archiver:
        archiver.start()
        archiver.wait_until_complete(0)
        store.mset({"deleted": "old", "changed": "old", "taken": "old"})
        store.set("session", "old", ex=3600)
        Shop.open(store, "small").place("ann", 2)
        released, held = (typed_raft.ephemeral(store, name, "old", ttl_s=3600) for name in ("released", "held"))
        with typed_raft.Lock(store, "schlo\u00df", ttl_s=3600):
            moment = "@{}.{:06}".format(*store.time())
            time.sleep(0.002)
        released.release()
        held.update("new")
        store.delete("deleted", "session", "taken", *store.keys("object:*"))
        store.set("changed", "new")
        taken = typed_raft.ephemeral(store, "taken", "new", ttl_s=3600)
        before = {key: store.dump(key) for key in store.keys("*")}
        archiver.wait_until_complete(int(1000 * time.time()) + 1)
        assert main(["import", str(tmp_path / "archive"), address, "--until", moment, "--replace"]) == 0
        assert store.mget("deleted", "session", "changed") == ["old"] * 3
        assert store.mget("released", "held", "taken", "schlo\u00df:owner") == [None, "new", "new", None]
        assert Shop.open(store, "small").count == 2
        store.set("newer", "1")
        assert main(shlex.split(capsys.readouterr().out.rpartition(": typed-raft ")[2])) == 0
    assert store.delete("newer")
    assert {key: store.dump(key) for key in store.keys("*")} == before
    for each in (held, taken):
        each.release()


@pytest.mark.parametrize(
    "options", ["--only-missing --replace", "--revert 5-6", "--revert 6-5", "--revert 0-5", "--db 16"]
)
def test_contradictory_options_of_an_undo_are_refused(archived, options) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(["import", str(archived[2]), archived[1], *options.split()])


def test_key_that_no_request_can_write_does_not_keep_the_others_from_coming_back(
    archived, undo, monkeypatch, capsys, tmp_path
) -> None:
    store, address, backup = archived[0], archived[1], str(tmp_path / "backup")
    monkeypatch.setattr("typed_raft.import_export.parts.PENDING_MAX", 0)
    store.set("other", "1")
    store.xgroup_create("jobs", "workers", mkstream=True)
    assert main(["backup", address, backup]) == 0
    store.flushall()
    for options, code, keys in (["--dry-run"], 1, []), ([], 1, ["other"]), (["--skip-unsupported"], 0, ["other"]):
        assert (main(["import", backup, address, *options]), store.keys()) == (code, keys)
        assert 'Unsupported: key "jobs" has ' in capsys.readouterr().err
