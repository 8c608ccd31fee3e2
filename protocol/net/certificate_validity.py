"""The validity period of a node's certificate chain, for warnings before it expires."""

import warnings
from pathlib import Path
from typing import Final, NamedTuple

DUE_SHARE: Final = 0.25
DUE_MAX_S: Final = 30 * 86_400
"""Renewal is overdue in the last `DUE_SHARE` of a certificate's lifetime, but at most this many seconds before its end.

Automatic renewal, ours and cert-manager's, happens earlier, when a third is left.
"""


class Validity(NamedTuple):
    """The Unix times at which the first certificate of a chain expires, and at which the first is overdue."""

    expires_at: float
    due_at: float


def validity_of(certificate: Path, authority: Path) -> Validity | None:
    """Read the validity of a certificate and its issuers; None if a file has a form that only OpenSSL reads.

    Other certificates in the files are ignored, and of several for the same issuer the one that expires last counts.
    """
    from cryptography import x509  # noqa: PLC0415  # only a node with TLS needs it, and first calls this at its start

    # A system's bundle has old roots that break RFC 5280, such as by the serial number 0. OpenSSL accepts them.
    warnings.filterwarnings("ignore", category=UserWarning, module=__name__)
    try:
        files = (x509.load_pem_x509_certificates(path.read_bytes()) for path in (certificate, authority))
        own, *others = (each for file in files for each in file)
        issuers = {each.subject: each for each in sorted(others, key=lambda each: each.not_valid_after_utc)}
        chain = [own]
        while (issuer := issuers.pop(chain[-1].issuer, None)) is not None:
            chain.append(issuer)
    except OSError, ValueError, x509.InvalidVersion:
        return None
    periods = [(each.not_valid_before_utc.timestamp(), each.not_valid_after_utc.timestamp()) for each in chain]
    return Validity(
        expires_at=min(end for _, end in periods),
        due_at=min(end - min(DUE_SHARE * (end - start), DUE_MAX_S) for start, end in periods),
    )
