"""Real nodes that the tests of several commands use."""

import pytest

from tests.harness.nodes import Endpoint, Nodes, free_ports
from tests.server.certificates import Authority


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """A cluster of one, with TLS and a password in the folder `tls` beside its directory."""
    directory = tmp_path_factory.mktemp("protected")
    tls = Authority().directory(directory / "tls", names=("localhost",))
    (tls / "password").write_text("secret\n")
    place = Endpoint(
        port=free_ports(1)[0],
        host="localhost",
        options=("--tls", str(tls), "--password-file", str(tls / "password")),
        access={"password": "secret", "ssl": True, "ssl_ca_certs": str(tls / "authority.pem")},
    )
    with Nodes(directory, [place]) as nodes:
        yield nodes.all[0]
