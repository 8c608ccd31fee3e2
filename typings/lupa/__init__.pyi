"""Type stubs for the parts of lupa that kvstore/lua/engine.py uses; lupa ships no types."""
