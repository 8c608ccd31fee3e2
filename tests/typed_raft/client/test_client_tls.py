"""A client's TLS context follows its CA file."""

import ssl

import pytest
import redis

from tests.server.certificates import Authority
from typed_raft.client.tls import tls_of


def test_changed_ca_replaces_the_old_one_unless_the_file_is_missing_or_incomplete(tmp_path) -> None:
    file, new = (Authority(name).directory(tmp_path / name) / "authority.pem" for name in ("old", "new"))
    tls = tls_of({"ssl_ca_certs": str(file)})
    first = tls.context()
    file.unlink()
    assert tls.context() is first
    file.write_bytes(new.read_bytes()[:100])
    assert tls.context() is first
    file.write_bytes(new.read_bytes())
    assert {each["subject"][0][0][1] for each in tls.context().get_ca_certs()} & {"old", "new"} == {"new"}
    assert tls.context() is tls.context()


def test_clients_share_a_context_only_while_their_options_and_files_are_the_same(tmp_path, monkeypatch) -> None:
    file, new = (Authority(name).directory(tmp_path / name) / "authority.pem" for name in ("old", "new"))
    monkeypatch.setenv("SSL_CERT_FILE", str(file))
    variants = {}, {"ssl_ca_certs": file}, {"ssl_include_verify_flags": [ssl.VERIFY_X509_STRICT]}
    contexts = [tls_of(each).context() for each in variants]
    assert len(set(contexts)) == len(variants)
    assert [tls_of(each).context() for each in variants] == contexts
    new.replace(file)
    assert set(contexts).isdisjoint(tls_of(each).context() for each in variants)


@pytest.mark.parametrize(
    ("options", "attribute", "expected"),
    [
        ({}, "verify_mode", ssl.CERT_REQUIRED),
        ({}, "check_hostname", True),
        ({"ssl_check_hostname": False}, "check_hostname", False),
        ({"ssl_cert_reqs": None}, "verify_mode", ssl.CERT_NONE),
        ({"ssl_cert_reqs": "optional"}, "verify_mode", ssl.CERT_OPTIONAL),
        ({"ssl_cert_reqs": ssl.CERT_NONE}, "check_hostname", False),
        ({"ssl_min_version": ssl.TLSVersion.TLSv1_3}, "minimum_version", ssl.TLSVersion.TLSv1_3),
        ({"ssl_exclude_verify_flags": [ssl.VERIFY_X509_PARTIAL_CHAIN]}, "verify_flags", ssl.VERIFY_X509_TRUSTED_FIRST),
        (
            {"ssl_include_verify_flags": [ssl.VERIFY_X509_STRICT]},
            "verify_flags",
            ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN | ssl.VERIFY_X509_TRUSTED_FIRST,
        ),
    ],
)
def test_options_of_redis_py_reach_the_context(tmp_path, options, attribute, expected) -> None:
    authority = (Authority().directory(tmp_path / "tls") / "authority.pem").read_text()
    assert getattr(tls_of({"ssl_ca_data": authority, **options}).context(), attribute) == expected


def test_key_log_for_debugging_is_written_as_with_redis_py(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("SSLKEYLOGFILE", log := str(tmp_path / "keys"))
    authority = Authority().directory(tmp_path / "tls") / "authority.pem"
    assert tls_of({"ssl_ca_certs": authority}).context().keylog_filename == log


def test_misspelt_requirement_is_refused() -> None:
    with pytest.raises(redis.RedisError, match="ssl_cert_reqs must be"):
        tls_of({"ssl_cert_reqs": "require"})
