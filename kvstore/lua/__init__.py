"""The Lua script sandbox. It knows nothing of keys, commands or Raft: scripts reach those through a callback."""
