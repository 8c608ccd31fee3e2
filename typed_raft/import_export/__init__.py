"""The implementation of `typed-raft import` and `export`. It is not part of the public API."""
