"""Scripts in Lua, in a sandbox: no key, no command and nothing of Raft is known here."""
