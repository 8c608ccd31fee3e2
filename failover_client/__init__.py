"""The client's side of sessions, without I/O: a connection that moves between nodes and executes each request once.

`typed_raft.connect`, `typed-raft proxy` and the simulator all drive `connection.ResumableConnection`.
"""
