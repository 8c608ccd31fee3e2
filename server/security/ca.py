"""The cluster's own certificate authority (CA): keys, the CA certificate, node certificates, and proof of a key.

A node's disk id is a hash of its public key (`disk_of`), and the Raft log has the disk ids of all members. So members
are identified by their keys: the CA key suffices to issue certificates, but not to impersonate a member.
"""

import hashlib
import ipaddress
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.types import CertificatePublicKeyTypes
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from protocol.net.errors import ClusterError
from protocol.net.tls import CA_CERTIFICATE, ENCRYPTED

CA_VALIDITY: Final = timedelta(days=20 * 365)
BACKDATING: Final = timedelta(hours=1)
"""Time by which certificates are backdated, to tolerate clock skew between machines."""

DISK_DIGITS: Final = 32

_DER: Final = serialization.Encoding.DER
_PEM: Final = serialization.Encoding.PEM


def new_key() -> bytes:
    """Generate a P-256 private key, as unencrypted PEM."""
    return ec.generate_private_key(ec.SECP256R1()).private_bytes(
        _PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def disk_of(key: bytes) -> str:
    """Return the disk id of the node that has this private key: a hash of the public key."""
    return _disk_id(_private(key).public_key())


def owner_of(certificate: bytes) -> str:
    """Return the disk id derived from the public key in a DER certificate; raises ClusterError."""
    try:
        return _disk_id(x509.load_der_x509_certificate(certificate).public_key())
    except Exception:  # noqa: BLE001 # untrusted input must not stop the node
        raise ClusterError("cannot parse the peer's certificate") from None


def _disk_id(key: CertificatePublicKeyTypes) -> str:
    content = key.public_bytes(_DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return hashlib.sha256(content).hexdigest()[:DISK_DIGITS]


def _private(key: bytes) -> ec.EllipticCurvePrivateKey:
    """Parse a PEM private key; raises ClusterError if it is damaged, encrypted or not an elliptic-curve key."""
    try:
        found = serialization.load_pem_private_key(key, None)
    except TypeError:  # raised for a missing password
        raise ClusterError(ENCRYPTED) from None
    except ValueError, UnsupportedAlgorithm:
        found = None
    if not isinstance(found, ec.EllipticCurvePrivateKey):
        raise ClusterError("it contains no valid elliptic-curve private key")
    return found


# --- Proof of possession of a key -------------------------------------------------------------------------------------


def proof_of(key: bytes) -> str:
    """Create a certificate signing request (RFC 2986), whose signature proves possession of `key`."""
    return (
        x509.CertificateSigningRequestBuilder()
        .subject_name(x509.Name([]))
        .sign(_private(key), hashes.SHA256())
        .public_bytes(_PEM)
        .decode("ascii")
    )


def verify_proof(proof: str) -> str:
    """Verify a proof from `proof_of`, and return the disk id of its key; raises ClusterError."""
    try:
        request = x509.load_pem_x509_csr(proof.encode())
        disk = _disk_id(request.public_key()) if request.is_signature_valid else ""
    except Exception:  # noqa: BLE001 # untrusted input must not stop the node
        disk = ""
    if not disk:
        raise ClusterError("invalid proof of key possession")
    return disk


# --- Certificates -----------------------------------------------------------------------------------------------------


def new_authority(key: bytes) -> bytes:
    """Create the self-signed CA certificate for the private key `key`, as PEM."""
    private, name = _private(key), _common_name("Typed Raft")
    return (
        _certificate_builder(name, name, private.public_key(), CA_VALIDITY)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(key_usage(signs=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(private.public_key()), critical=False)
        .sign(private, hashes.SHA256())
        .public_bytes(_PEM)
    )


def fingerprint(authority: bytes) -> str:
    """Return the fingerprint, like `openssl x509 -fingerprint -sha256` without colons; raises ClusterError."""
    return _certificate(authority).fingerprint(hashes.SHA256()).hex()


def sign_certificate(
    key: bytes, hosts: Iterable[str], validity: timedelta, authority: bytes, authority_key: bytes
) -> bytes:
    """Issue a certificate for the node that has `key`, valid for all of `hosts`.

    Raises ClusterError if the CA's certificate and key do not match.
    """
    issuer, private, signer = _certificate(authority), _private(key), _private(authority_key)
    if issuer.public_key() != signer.public_key():
        raise ClusterError(f"it does not match the first certificate in {CA_CERTIFICATE}")
    by = x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key())
    purposes = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    return (
        _certificate_builder(_common_name(disk_of(key)), issuer.subject, private.public_key(), validity)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(key_usage(signs=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
        .add_extension(x509.SubjectAlternativeName([*map(_host, hosts)]), critical=False)
        .add_extension(by, critical=False)
        .sign(signer, hashes.SHA256())
        .public_bytes(_PEM)
    )


def is_current(certificate: bytes, hosts: Iterable[str], validity: timedelta, authority: bytes) -> bool:
    """Return True if a node's certificate needs no renewal: it has the right CA and hosts, and is not about to expire.

    Renewal is due when a third of the validity remains, which leaves time to fix a renewal that fails.
    """
    try:
        known, issuer = _certificate(certificate), _certificate(authority)
        named = known.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        known.verify_directly_issued_by(issuer)
    except ClusterError, ValueError, TypeError, x509.ExtensionNotFound, InvalidSignature:
        return False
    left = known.not_valid_after_utc - datetime.now(UTC)
    return validity / 3 < left <= validity and list(named) == [*map(_host, hosts)]


def _certificate(text: bytes) -> x509.Certificate:
    try:
        return x509.load_pem_x509_certificate(text)
    except ValueError:
        raise ClusterError("it contains no certificate") from None


def _certificate_builder(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePublicKey, validity: timedelta
) -> x509.CertificateBuilder:
    now = datetime.now(UTC)
    return x509.CertificateBuilder(
        issuer_name=issuer,
        subject_name=subject,
        public_key=key,
        serial_number=x509.random_serial_number(),
        not_valid_before=now - BACKDATING,
        not_valid_after=now + validity,
    )


def _common_name(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])


def _host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def key_usage(*, signs: bool) -> x509.KeyUsage:
    """Return the key usage extension: signing certificates for a CA (`signs`), or else handshakes for a node."""
    return x509.KeyUsage(
        digital_signature=not signs,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs,
        crl_sign=signs,
        encipher_only=False,
        decipher_only=False,
    )
