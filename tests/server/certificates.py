"""Test certificates: a CA, and the node certificates that it issues."""

from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from server.security.ca import key_usage

DAY = timedelta(days=1)


def _name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text)])


def _host(text: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(text))
    except ValueError:
        return x509.DNSName(text)


class Authority:
    """A CA that signs node certificates; `directory` creates the files for `--tls`."""

    def __init__(self, name: str = "authority") -> None:
        self._name = _name(name)
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._certificate = self._signed(self._name, self._key.public_key(), DAY, DAY, is_authority=True)

    def _signed(
        self,
        name: x509.Name,
        key: ec.EllipticCurvePublicKey,
        since: timedelta,
        until: timedelta,
        *,
        is_authority: bool,
        names: tuple[str, ...] = (),
        usages: tuple[x509.ObjectIdentifier, ...] = (),
    ) -> bytes:
        now = datetime.now(UTC)
        builder = x509.CertificateBuilder(
            issuer_name=self._name,
            subject_name=name,
            public_key=key,
            serial_number=x509.random_serial_number(),
            not_valid_before=now - since,
            not_valid_after=now + until,
        ).add_extension(x509.BasicConstraints(ca=is_authority, path_length=None), critical=True)
        own = self._key.public_key()
        builder = builder.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(own), critical=False)
        if is_authority:  # Python 3.13 wants to see both
            builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
            builder = builder.add_extension(key_usage(signs=True), critical=True)
        if names:
            builder = builder.add_extension(x509.SubjectAlternativeName(map(_host, names)), critical=False)
        if usages:
            builder = builder.add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        return builder.sign(self._key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)

    def directory(
        self,
        path: Path,
        since: timedelta = DAY,
        until: timedelta = DAY,
        names: tuple[str, ...] = (),
        usages: tuple[x509.ObjectIdentifier, ...] = (),
    ) -> Path:
        """Write a certificate valid from `since` ago until `until` from now, its key, and the CA certificate."""
        key = ec.generate_private_key(ec.SECP256R1())
        path.mkdir()
        (path / "authority.pem").write_bytes(self._certificate)
        (path / "node.pem").write_bytes(
            self._signed(_name("node"), key.public_key(), since, until, is_authority=False, names=names, usages=usages)
        )
        (path / "node.key").write_bytes(
            key.private_bytes(
                serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
            )
        )
        return path
