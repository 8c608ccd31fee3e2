"""What kvstore/lua/engine.py uses of lupa, which has no types of its own."""
