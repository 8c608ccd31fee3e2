"""The expiry and the renewal deadline of the certificate that a node uses."""

import re
import ssl
import time

import pytest

from protocol.net.tls import Tls
from tests.server.certificates import DAY, Authority


def left_h(at: float) -> float:
    return pytest.approx((at - time.time()) / 3600, abs=0.5)


def test_certificate_renewal_is_due_in_the_last_quarter_of_the_lifetime(tmp_path) -> None:
    validity = Tls(Authority().directory(tmp_path / "tls", since=DAY / 2, until=DAY / 2)).validity
    assert (left_h(validity.expires_at), left_h(validity.due_at)) == (12, 6)


def test_issuer_that_expires_first_limits_the_validity_of_a_certificate(tmp_path) -> None:
    assert left_h(Tls(Authority().directory(tmp_path / "tls", until=300 * DAY)).validity.expires_at) == 24


def test_certificate_validity_ignores_unrelated_certificates_in_the_ca_file(tmp_path) -> None:
    expired = Authority("other").directory(tmp_path / "other", since=2 * DAY, until=-DAY) / "node.pem"
    folder = Authority().directory(tmp_path / "tls")
    (folder / "authority.pem").write_bytes(expired.read_bytes() + (folder / "authority.pem").read_bytes())
    assert left_h(Tls(folder).validity.expires_at) == 24


def test_root_with_the_serial_number_0_in_the_ca_file_causes_no_warning(tmp_path, monkeypatch, recwarn) -> None:
    folder = Authority().directory(tmp_path / "tls")
    monkeypatch.setattr("cryptography.x509.random_serial_number", lambda: 1)
    root = ssl.PEM_cert_to_DER_cert((Authority("old").directory(tmp_path / "old") / "authority.pem").read_text("ascii"))
    root, count = re.subn(rb"(?<=\xa0\x03\x02\x01\x02\x02\x01)\x01", b"\0", root)  # it follows the version
    with (folder / "authority.pem").open("a", encoding="ascii") as bundle:
        bundle.write(ssl.DER_cert_to_PEM_cert(root))
    assert (count, left_h(Tls(folder).validity.expires_at), recwarn.list) == (1, 24, [])


def test_reported_certificate_validity_is_that_of_the_loaded_files(tmp_path) -> None:
    authority = Authority()
    tls = Tls(authority.directory(tmp_path / "tls", until=DAY / 12))
    for path in authority.directory(tmp_path / "renewed", until=DAY / 2).iterdir():
        path.replace(tmp_path / "tls" / path.name)
    assert left_h(tls.validity.expires_at) == 2
    tls.reload()
    assert left_h(tls.validity.expires_at) == 12
