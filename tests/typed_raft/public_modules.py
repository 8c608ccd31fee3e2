"""The public modules of `typed_raft`, besides the package itself."""

PUBLIC = ("actors", "asyncio", "history", "machine", "messages", "replay", "testing")
