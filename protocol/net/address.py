"""The network address of a node: a host name or IP address, and a port."""

from dataclasses import dataclass
from typing import Final

from protocol.net.errors import ClusterError
from util.secret_values import may_hold_password

PORT_MAX: Final = 65_535
HOST_MAX: Final = 253
"""Maximum length of a DNS name, in characters (RFC 1035)."""

_SEPARATORS: Final = frozenset(" ,/")
"""Characters that a host must not contain, because they are delimiters in address lists and invitations."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class HostPort:
    """The host and port that a node advertises to peers and clients. Names are resolved again for every connection."""

    host: str
    port: int

    def __str__(self) -> str:
        needs_brackets = ":" in self.host or self.host.startswith("[")
        return f"[{self.host}]:{self.port}" if needs_brackets else f"{self.host}:{self.port}"

    @classmethod
    def parse(cls, text: str) -> HostPort:
        """Parse `db1:7001`, `10.0.0.1:7001` or `[::1]:7001`; raises ClusterError."""
        _refuse_url(text)
        host, colon, port = text.strip().lower().rpartition(":")
        if host.startswith("[") and host.endswith("]"):
            host = host[1:-1]
        elif ":" in host:
            host = ""
        is_host = 0 < len(host) <= HOST_MAX and host.isprintable() and _SEPARATORS.isdisjoint(host)
        port = port.lstrip("0")
        if not (is_host and colon and port.isascii() and port.isdigit() and int(port[:6]) <= PORT_MAX):
            raise ClusterError(f"{text!r} is not a valid address; use HOST:PORT, such as db1:7001 or [::1]:7001.")
        return cls(host=host, port=int(port))

    @property
    def is_resolvable(self) -> bool:
        """False if the host cannot be a name, as with two dots in a row. Stored addresses need not pass this check."""
        try:
            self.host.encode("idna")
        except UnicodeError:
            return False
        return True

    def check_resolvable(self) -> None:
        """Raise ClusterError unless `is_resolvable`."""
        if not self.is_resolvable:
            raise ClusterError(f"{self} is not a valid address: a part of its host is empty, too long or malformed.")

    @classmethod
    def parse_list(cls, text: str) -> tuple[HostPort, ...]:
        """Parse any number of addresses, separated by commas; raises ClusterError."""
        _refuse_url(text)  # first, because a password may contain a comma
        return tuple(cls.parse(each) for each in text.split(",") if each.strip())


def _refuse_url(text: str) -> None:
    if may_hold_password(text):
        raise ClusterError(
            "A URL, or a name with a login, is not a valid address; use HOST:PORT, such as db1:7001, and give a "
            "password with --password-file."
        )
