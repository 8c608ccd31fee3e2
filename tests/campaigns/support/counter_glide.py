"""The GLIDE client of `exactly_once.py`; `counting.py` describes its interface."""

import asyncio
import importlib
import os
import sys
from pathlib import Path
from typing import Any

PAUSE_S = 0.005

glide = importlib.import_module("glide")  # it is installed in another environment


async def main(key: str) -> None:
    """Count through the proxy."""
    glide.Logger.set_logger_config(glide.LogLevel.OFF)  # it logs slow replies to stdout, where they count as errors
    settings: dict[str, Any] = {
        "credentials": glide.ServerCredentials(os.environ["PASSWORD"], os.environ["USERNAME"] or None)
    }
    if authority := os.environ["AUTHORITY"]:
        tls = glide.TlsAdvancedConfiguration(root_pem_cacerts=Path(authority).read_bytes())
        settings |= {"use_tls": True, "advanced_config": glide.AdvancedGlideClientConfiguration(tls_config=tls)}
    if timeout := os.environ["TIMEOUT"]:
        settings["request_timeout"] = int(timeout) * 1000
    address = glide.NodeAddress("localhost", int(os.environ["PORT"]))
    store = await glide.GlideClient.create(glide.GlideClientConfiguration([address], **settings))
    while not Path("stop").exists():
        try:
            print(await store.incr(key), flush=True)
        except glide.GlideError as error:
            print(f"{type(error).__name__}: {error}", flush=True)
        await asyncio.sleep(PAUSE_S)
    await store.close()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
