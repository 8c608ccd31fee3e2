"""A connection that moves to a new link asks its credential provider again."""

import asyncio

import pytest
import redis

import typed_raft.asyncio
from tests.typed_raft.client.faulty_link import Link
from typed_raft import UnknownOutcomeError
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes


class Provider(redis.CredentialProvider):
    login = "app", "first"

    def get_credentials(self):
        if isinstance(self.login, Exception):
            raise self.login
        return self.login

    async def get_credentials_async(self):
        await asyncio.sleep(0 if self.login else 600)
        return self.get_credentials()


@pytest.fixture(scope="module")
def node():
    with LocalCluster(1) as cluster:
        yield cluster.nodes[0]


@pytest.fixture
def plain(node):
    with redis.Redis(node.host, node.port, socket_timeout=60) as plain:
        plain.flushall()
        for user in ("app", "other"):
            plain.execute_command("ACL", "SETUSER", user, "reset", "on", ">first", "~*", "+@all")
        yield plain


@pytest.fixture
def link(node, plain):
    with Link(node) as link:
        yield link
        link.shutdown()


@pytest.fixture
def provider():
    return Provider()


@pytest.fixture(params=[2, 3])
def store(request, stage, link, provider):
    options = {"credential_provider": provider, "protocol": request.param, "decode_responses": True}
    stage.stores.append(store := stage.module.connect(link.address, failover_timeout_s=60, **options))
    assert stage(store.incr("n")) == 1
    return store


def test_write_in_doubt_gets_its_reply_with_the_new_password(stage, link, plain, provider, store):
    plain.execute_command("ACL", "SETUSER", "app", ">zażółć", "<first")
    provider.login, link.loses_reply_to = ("app", "zażółć"), b"INCR"
    assert stage(store.incr("n")) == 2


def test_previous_login_is_tried_if_the_provider_fails(stage, link, provider, store, caplog):
    provider.login, link.loses_reply_to = OSError("the vault is sealed"), b"INCR"
    assert stage(store.incr("n")) == 2
    assert "the vault is sealed" in caplog.text


def test_new_user_takes_over_only_once_no_write_is_in_doubt(stage, link, provider, store):
    provider.login, link.loses_reply_to = ("other", "first"), b"INCR"
    assert (stage(store.incr("n")), stage(store.acl_whoami())) == (2, "app")
    link.loses_reply_to = b"WHOAMI"
    assert (stage(store.acl_whoami()), stage(store.incr("n"))) == ("other", 3)


def test_user_to_which_the_application_has_switched_stays(stage, link, store):
    stage(store.auth("first", "other"))
    link.loses_reply_to = b"WHOAMI"
    assert stage(store.acl_whoami()) == "other"


def test_provider_that_hangs_ends_the_request_at_its_timeout(link, provider):
    async def run() -> None:
        async with typed_raft.asyncio.connect(
            link.address, credential_provider=provider, failover_timeout_s=3
        ) as store:
            await store.incr("n")
            provider.login, link.loses_reply_to = None, b"INCR"
            with pytest.raises(UnknownOutcomeError, match="the credential provider has not returned"):
                await store.incr("n")
            provider.login = Provider.login

    asyncio.run(run())
