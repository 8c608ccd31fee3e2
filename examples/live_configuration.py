"""Settings that change while a service runs, with asyncio. Change one with `redis-cli -p 7001 set config:mode fast`.

python live_configuration.py 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
"""

import asyncio
import sys
from contextlib import suppress

import typed_raft.asyncio

PREFIX = "config:"
DEFAULTS = {"mode": "safe", "workers": "4"}


def configure(settings: dict[str, str]) -> None:
    """Apply the settings. This is the application code."""
    print(settings, flush=True)


async def main(addresses: str) -> None:
    """Apply the settings now and after each change. Those of one MSET or transaction arrive together."""
    async with typed_raft.asyncio.connect(addresses) as store:
        async for update in typed_raft.asyncio.watch(store, PREFIX):
            settings = dict(DEFAULTS)
            for key, item in update.state.items():
                if isinstance(item.value, str):
                    settings[key.removeprefix(PREFIX)] = item.value
            configure(settings)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with suppress(KeyboardInterrupt):
        asyncio.run(main(sys.argv[1]))
