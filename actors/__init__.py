"""The Raft actors, one module or package each, with their I/O ports and the runtime that runs them."""
