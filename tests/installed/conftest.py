"""The installation that the tests of this folder share."""

import pytest

from tests.installed.environment import Environment, made_in


@pytest.fixture(scope="session")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Environment:
    """A wheel of this checkout, used from a directory with modules that are named like the project's packages."""
    environment = made_in(tmp_path_factory.mktemp("installed"))
    for name in ("actors", "messages", "protocol", "server", "storage", "trail", "util"):
        (environment.away / f"{name}.py").write_text("OWNER = 'application'\n")
    return environment
