"""A node's address is refused, or can be stored as text and parsed again."""

import pytest

from server.net.address import HostPort
from server.net.errors import ClusterError


@pytest.mark.parametrize("text", ["DB1:7001", "[::1]:7001", "db:007001", "[[]]:1", "[[a]]:1"])
def test_address_is_the_same_after_formatting_and_parsing(text):
    address = HostPort.parse(text)
    assert HostPort.parse(str(address)) == address


@pytest.mark.parametrize(
    "text", ["db:0", "db:000001999999", "db:" + "000001" * 800, "İ" * 200 + ":1"], ids=lambda text: text[:16]
)
def test_port_or_host_beyond_its_limit_is_refused(text):
    with pytest.raises(ClusterError, match="is not a valid address"):
        HostPort.parse(text)
