"""Correctness checks for a recorded run: Raft's invariants, the client history, and datagram integrity."""
