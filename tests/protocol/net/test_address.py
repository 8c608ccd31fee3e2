"""A node's address is refused, or can be stored as text and parsed again."""

import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.resp_connection import open_stream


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


@pytest.mark.parametrize("host", ["db1..svc", ".db", "x" * 64])
def test_host_that_cannot_be_a_name_is_refused_without_a_lookup_but_can_be_stored(host):
    address = HostPort.parse(f"{host}:1")
    with pytest.raises(ClusterError, match="a part of its host is empty, too long"):
        address.check_resolvable()
    with pytest.raises(OSError, match="Not a valid host name"):
        open_stream(address, 1)
