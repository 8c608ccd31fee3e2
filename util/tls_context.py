"""The origin of every TLS context that verifies a certificate, so that nodes, commands and clients judge alike."""

import ssl
from pathlib import Path


def new_context(
    ca_file: Path | str | None, *, ca_path: str | None = None, ca_data: str | bytes | None = None, accepts: bool = False
) -> ssl.SSLContext:
    """Return a client's context, or with `accepts` a server's, that trusts only the given CAs. Raises OSError.

    It checks the chain up to a root and the dates, and for a client the server's name. Python's default context is
    stricter since 3.13, and refuses the CA of a plain `openssl req -x509`. It is used only if no CA is given, for the
    public CAs of the system.
    """
    if not (ca_file or ca_path or ca_data or accepts):
        return ssl.create_default_context()  # noqa: TID251
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if accepts else ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(ca_file or None, ca_path or None, ca_data or None)
    return context
