"""TLS files as cert-manager and company CAs deliver them: accepted, or refused with the cause."""

import codecs
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7, pkcs12

from protocol.net.errors import ClusterError
from protocol.net.tls import tls_files, tls_from
from tests.server.certificates import DAY, Authority, _name


@pytest.fixture
def chained(tmp_path):
    """A directory with a certificate of an intermediate CA; and the root, intermediate and node certificates."""
    root, middle = Authority("root"), Authority("middle")
    key = middle._key.public_key()
    assert isinstance(key, ec.EllipticCurvePublicKey)
    signed = root._signed(_name("middle"), key, DAY, DAY, is_authority=True)
    folder = middle.directory(tmp_path / "tls")
    return folder, root._certificate, signed, (folder / "node.pem").read_bytes()


def test_a_kubernetes_secret_with_a_chain_is_accepted(chained) -> None:
    folder, root, middle, node = chained
    (folder / "authority.pem").unlink()
    (folder / "node.pem").unlink()
    (folder / "node.key").rename(folder / "tls.key")
    (folder / "ca.crt").write_bytes(codecs.BOM_UTF8 + root.replace(b"\n", b"\r\n"))
    (folder / "tls.crt").write_bytes(b"Bag Attributes\n    friendlyName: db1\n" + node + middle)
    assert [path.name for path in tls_files(folder)] == ["ca.crt", "tls.crt", "tls.key"]
    tls_from(folder)


@pytest.mark.parametrize(
    ("form", "cause"),
    [
        ("no intermediate", "lacks the intermediate certificates"),
        ("no root", "append the root certificate"),
        ("reversed", "own certificate must come first"),
        ("der", "openssl x509 -inform DER"),
        ("pkcs7", "openssl pkcs7 -print_certs"),
        ("pkcs7 der", "openssl pkcs7 -inform DER"),
        ("pkcs12", "openssl pkcs12 -nokeys"),
        ("utf-16", "is UTF-16 or UTF-32 text"),
    ],
)
def test_unsupported_certificate_files_are_refused_with_the_cause(chained, form, cause) -> None:
    folder, root, middle, node = chained
    loaded = [x509.load_pem_x509_certificate(node)]
    forms = {
        "reversed": middle + node,
        "der": ssl.PEM_cert_to_DER_cert(node.decode()),
        "pkcs7": pkcs7.serialize_certificates(loaded, Encoding.PEM),
        "pkcs7 der": pkcs7.serialize_certificates(loaded, Encoding.DER),
        "pkcs12": pkcs12.serialize_key_and_certificates(b"db1", None, loaded[0], None, serialization.NoEncryption()),
        "utf-16": node.decode().encode("utf-16"),
    }
    (folder / "authority.pem").write_bytes(middle if form == "no root" else root)
    (folder / "node.pem").write_bytes(forms.get(form, node))
    with pytest.raises(ClusterError, match=cause):
        tls_from(folder)
