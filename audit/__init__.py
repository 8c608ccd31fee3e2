"""Tools that read, verify, replay and display the audit trail of a run.

`typed-raft audit --help` lists the commands. The `trail` package writes the trail, from wrappers around the mailboxes
and ports of the actors.
"""
