"""The commands that load and run Lua code."""
