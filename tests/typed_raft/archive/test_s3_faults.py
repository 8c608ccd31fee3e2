"""The S3 store under generated faults: each operation gives the right result or a clear error, never a wrong one."""

import functools
from collections import Counter
from contextlib import closing
from random import Random

import boto3
import botocore.loaders
import botocore.session
import pytest

from server.backup.format import BackupError
from tests.harness.s3_server import use_endpoint
from tests.sizes import sized
from tests.typed_raft.archive.s3_relay import FAULTS, LISTINGS, Relay
from typed_raft.archive import part_queue, s3_requests, s3_store
from typed_raft.archive.s3_store import S3Store
from typed_raft.archive.store import ColdFileError, MissingFileError, NameTakenError, UnavailableError

NAMES = "abcdefg"
OPERATIONS = 40
UNLISTABLE = {"only the first page", "unsorted without token"}


@functools.cache
def shared_loader():
    return botocore.loaders.create_loader()


@pytest.fixture
def relay(monkeypatch, tmp_path):
    """A relay, whose `issue` changes the secret in the server and in the credentials file."""

    def session(real=boto3.Session):
        core = botocore.session.get_session()
        core.register_component("data_loader", shared_loader())  # parsing the API's model takes most of the time
        return real(botocore_session=core)

    def issue(secret: str) -> None:
        lines = ("aws_access_key_id=dummy", f"aws_secret_access_key={secret}", f"aws_session_token={secret}")
        (tmp_path / "credentials").write_text("\n".join(("[default]", *lines)))
        relay.bucket.token = secret

    with closing(Relay()) as relay:
        use_endpoint(monkeypatch, relay.server_port)
        relay.issue = issue
        issue("first")
        monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
        for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
            monkeypatch.delenv(name)
        monkeypatch.setattr(boto3, "Session", session)
        monkeypatch.setattr(s3_requests, "BACKOFF_S", 0)
        monkeypatch.setattr(part_queue, "FREE_BYTES_MIN", 0)
        for name, value in {"PART_BYTES": 100, "START_BYTES": 16, "PAGE_FILES": 2}.items():
            monkeypatch.setattr(s3_store, name, value)
        yield relay


def create(store, bucket, name, random) -> None:
    data, before = random.randbytes(random.choice([0, 30, 100, 101, 350])), bucket.objects.get(name)
    try:
        with store.create(name, "the data") as write:
            for start in range(0, len(data), 70):
                write(data[start : start + 70])
    except NameTakenError:
        assert before is not None, "the store blames its own upload"
    else:
        assert bucket.objects.get(name) == data, "an upload is lost"
    finally:
        assert bucket.objects.get(name) in ({before} if before is not None else {None, data})


def read(store, bucket, name, random) -> None:
    try:
        with store.open(name, only_start=random.random() < 0.5) as file:
            data, size = bucket.objects[name], random.choice([7, 40, 1000])
            for start in range(0, len(data) + size, size):
                assert file.read(size) == data[start : start + size], "a download is wrong"
    except MissingFileError:
        assert name not in bucket.objects
    except ColdFileError:
        assert name in bucket.cold


def list_files(store, bucket, _name, _random) -> None:
    expected = sorted((name, len(data)) for name, data in bucket.objects.items())
    assert [(each.name, each.size) for each in store.files()] == expected, "a listing is wrong"


def delete(store, bucket, name, _random) -> None:
    assert store.delete(name) != bucket.is_versioned
    assert name not in bucket.objects
    bucket.cold.discard(name)


def run(relay, monkeypatch, seed: int) -> Counter:
    random, bucket, store, outcomes = Random(seed), relay.bucket, S3Store("bucket", ""), Counter()
    bucket.listing = LISTINGS[seed % len(LISTINGS)]
    bucket.has_ranges, bucket.has_conditions, bucket.is_versioned = (random.random() < 0.7 for _ in range(3))
    for number in range(OPERATIONS):
        operation, name = random.choice([create, create, read, read, list_files, delete]), random.choice(NAMES)
        if random.random() < 0.05:
            relay.issue(f"secret{number}")
        if random.random() < 0.05 and name in bucket.objects:
            bucket.cold.add(name)
        monkeypatch.setattr(part_queue, "FREE_BYTES_MIN", random.choice([0, 0, 2**62]))
        bucket.conflicts = 0 if part_queue.FREE_BYTES_MIN else number % 2
        rate, relay.injected = random.choice([0.2, 0.4, 0.9]), 0
        relay.faults = [(random.choice(FAULTS) if random.random() < rate else None, random.random()) for _ in range(12)]
        try:
            operation(store, bucket, name, random)
            outcomes["right"] += 1
        except BackupError as error:
            cannot_list = operation is list_files and bucket.listing in UNLISTABLE
            is_excused = relay.injected >= s3_requests.ATTEMPTS or cannot_list or name in bucket.cold
            assert is_excused, f"a temporary fault ends the operation: {error}"  # noqa: PT017
            assert (isinstance(error, UnavailableError), "s3://bucket" in str(error)) == (True, True)  # noqa: PT017
            outcomes["error"] += 1
        outcomes["faults"] += relay.injected
    return outcomes


@pytest.mark.parametrize("seed", range(sized(50)))
def test_s3_operation_gives_the_right_result_or_a_clear_error(relay, monkeypatch, seed) -> None:
    outcomes = run(relay, monkeypatch, seed)
    print(dict(outcomes))
    assert outcomes["right"] > outcomes["error"] / 2
    assert outcomes["faults"]


def stop_at_the_first_page(patch) -> None:
    page, end = S3Store._page, {"IsTruncated": False, "NextContinuationToken": ""}
    patch.setattr(S3Store, "_page", lambda *given, **named: page(*given, **named) | end)


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("remove_fix", "failure"),
    [
        (stop_at_the_first_page, "a listing is wrong"),
        (lambda patch: patch.setattr(s3_store._Upload, "_is_stored", lambda *_: False), "its own upload|temporary"),
        (lambda patch: patch.setattr(s3_store._Upload, "_is_stored", lambda *_: True), "an upload is lost"),
        (lambda patch: patch.setattr(s3_requests, "_rejects_credentials", lambda _: False), "SignatureDoesNotMatch"),
    ],
)
@pytest.mark.repeat
def test_generated_faults_find_a_planted_fault_of_the_s3_store(relay, monkeypatch, remove_fix, failure) -> None:
    remove_fix(monkeypatch)
    with pytest.raises(AssertionError, match=failure):
        list(map(functools.partial(run, relay, monkeypatch), range(20)))


def test_large_upload_does_not_make_its_source_wait_for_the_parts(relay) -> None:
    with S3Store("bucket", "").create("file", "the data") as write:
        write(b"x" * 1000)
        assert "PUT" not in relay.methods
    assert relay.bucket.objects == {"file": b"x" * 1000}


def test_upload_that_fills_the_disk_makes_its_source_wait_for_one_part_at_a_time(relay, monkeypatch) -> None:
    data = Random(0).randbytes(1350)
    with S3Store("bucket", "").create("file", "the data") as write:
        write(data[:950])
        monkeypatch.setattr(part_queue, "FREE_BYTES_MIN", 2**62)
        write(data[950:1050])
        assert relay.methods.count("PUT") == 1
        monkeypatch.setattr(part_queue, "FREE_BYTES_MIN", 0)
        write(data[1050:])
    assert relay.bucket.objects == {"file": data}


@pytest.mark.parametrize(("conflicts", "free_bytes_min"), [(s3_requests.ATTEMPTS, 0), (1, 2**62)])
def test_upload_that_cannot_start_over_names_its_conflict(relay, monkeypatch, conflicts, free_bytes_min) -> None:
    relay.bucket.conflicts, store = conflicts, S3Store("bucket", "")
    monkeypatch.setattr(part_queue, "FREE_BYTES_MIN", free_bytes_min)
    with pytest.raises(UnavailableError, match="ConditionalRequestConflict"), store.create("file", "data") as write:
        write(b"x" * 250)
    assert (relay.bucket.conflicts, relay.bucket.objects, relay.bucket.uploads) == (0, {}, {})


@pytest.mark.parametrize("listing", LISTINGS)
def test_listing_of_several_pages_is_complete_or_refused(relay, listing) -> None:
    relay.bucket.objects, relay.bucket.listing = dict.fromkeys(NAMES, b""), listing
    if listing in UNLISTABLE:
        with pytest.raises(UnavailableError, match="does not send the next page"):
            S3Store("bucket", "").files()
    else:
        assert [each.name for each in S3Store("bucket", "").files()] == list(NAMES)
