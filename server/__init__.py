"""The server: one cluster node as a process, with a single port for both clients and peers."""
