"""The origin of every TLS context that verifies a certificate, so that nodes, commands and clients judge alike."""

import ssl
from pathlib import Path


def client_context(
    ca_file: Path | str | None, *, ca_path: str | None = None, ca_data: str | bytes | None = None
) -> ssl.SSLContext:
    """Return a context that trusts only the given CAs, or without any those of the system. Raises OSError.

    With a given CA, which may be an intermediate one, it checks the chain, the dates and the server's name. The strict
    checks of Python 3.13 and later would refuse the CA of a plain `openssl req -x509`, which the nodes accept.
    """
    context = ssl.create_default_context(cafile=ca_file, capath=ca_path, cadata=ca_data)  # noqa: TID251
    if ca_file or ca_path or ca_data:
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def node_context(ca_file: Path, *, accepts: bool) -> ssl.SSLContext:
    """Return a node's context for dialling or accepting, which checks the chain up to a root. Raises OSError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if accepts else ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(ca_file)
    return context
