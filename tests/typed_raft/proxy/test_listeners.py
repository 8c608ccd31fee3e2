"""The proxy's Unix socket and its certificate."""

import pytest
from cryptography.x509.oid import ExtendedKeyUsageOID

from server.net.errors import ClusterError
from server.net.tls import Tls
from tests.server.certificates import Authority
from typed_raft.proxy.listeners import UnixListener


@pytest.mark.parametrize("is_deleted_by_hand", [False, True])
def test_stopping_proxy_leaves_the_socket_file_of_its_successor(tmp_path_factory, is_deleted_by_hand) -> None:
    path = tmp_path_factory.mktemp("s") / "s"
    old = UnixListener(path, 0o600)
    if is_deleted_by_hand:
        path.unlink()
    else:
        old.remove_file()
        old.socket.close()
    new = UnixListener(path, 0o600)
    with old.socket, new.socket:
        old.remove_file()
        assert path.exists()
        new.remove_file()
        assert not path.exists()


def test_certificate_for_server_authentication_alone_suffices_for_the_proxy_but_not_for_a_node(tmp_path) -> None:
    folder = Authority().directory(tmp_path / "tls", usages=(ExtendedKeyUsageOID.SERVER_AUTH,))
    Tls(folder, only_accepts=True).reload()
    with pytest.raises(ClusterError, match="extended key usage"):
        Tls(folder)
    with pytest.raises(ClusterError, match="extended key usage"):
        Tls(Authority().directory(tmp_path / "other", usages=(ExtendedKeyUsageOID.CLIENT_AUTH,)), only_accepts=True)
