"""The client's dependence on redis-py: its versions, its private members and its options."""

import ast
import inspect
import tomllib

import pytest
import redis
import redis.asyncio

import typed_raft
from tests.layout import ROOT
from typed_raft.client import _INSTALL, REDIS_PY_VERSIONS

PRIVATE_MEMBERS = {
    "_close",
    "_connect",
    "_sock",
    "_reader",
    "_writer",
    "_wrap_socket_with_ssl",
    "_lock",
    "_in_use_connections",
    "_available_connections",
}
"""The first six replace the sockets. The lock of the pool is not reentrant in all versions, and it has no public
way to count or close some of its connections.
"""


def test_supported_versions_of_redis_py_are_those_of_the_package_and_of_ci() -> None:
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]
    (requirement,) = extras["client"]
    assert requirement.startswith(f"redis>={REDIS_PY_VERSIONS[0]},<{REDIS_PY_VERSIONS[-1]}.")
    assert f'pip install "{requirement}"' == _INSTALL
    assert f"redis=={REDIS_PY_VERSIONS.start}.0.0 " in (ROOT / "tools" / "oldest-redis-py.lock").read_text("utf-8")


def test_client_uses_exactly_the_listed_private_members_of_redis_py() -> None:
    theirs = set()
    for module in (redis, redis.asyncio):
        pool = module.ConnectionPool()
        client = module.Redis(connection_pool=pool)
        theirs.update(*map(dir, (pool, client, client.pipeline(), module.SSLConnection())))
    used = set()
    for name in ("sync_connection.py", "asyncio_connection.py"):
        for node in ast.walk(ast.parse((ROOT / "typed_raft" / "client" / name).read_text("utf-8"))):
            used.add(node.attr if isinstance(node, ast.Attribute) else getattr(node, "name", None))
    assert {name for name in used & theirs if name.startswith("_") and not name.endswith("__")} == PRIVATE_MEMBERS


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_each_option_of_redis_py_works_or_is_refused_by_connect_itself(stage) -> None:
    stage.connect({"GET": b"$1\r\nv\r\n"})
    parameters = inspect.signature((redis if stage.module is typed_raft else redis.asyncio).Redis).parameters
    accepted = []
    for name, parameter in parameters.items():
        try:
            store = stage.module.connect([stage.nodes[0].server_address], **{name: parameter.default, "protocol": 2})
        except TypeError as error:
            assert name in str(error)  # noqa: PT017  # only some options raise
            continue
        stage.stores.append(store)
        assert stage(store.get("k")) == b"v", name
        accepted.append(name)
    assert {"db", "decode_responses", "client_name", "max_connections"} <= set(accepted)
    assert {"cache", "cache_config"} & parameters.keys() <= set(accepted)  # None, their default, turns caching off


@pytest.mark.parametrize("option", ["cache_config", "single_connection_client", "decode_response"])
def test_connect_refuses_an_unsupported_or_misspelt_option_at_once(stage, option) -> None:
    with pytest.raises(TypeError, match=rf"^connect\(\) .*{option}"):
        stage.module.connect("127.0.0.1:1", **{option: True})
