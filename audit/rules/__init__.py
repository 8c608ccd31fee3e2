"""Correctness checks for a recorded run: Raft's invariants, the client history, and datagram integrity.

A replica drops a message that contradicts what it knows, such as one from a second leader of its term. Either the
sender or the receiver may have the bug, so replay both. `verify` lists the first such drop as a remark, because the
message may also have been forged. It is a violation if the simulator has reported it as `no-impossible-messages`.
The same holds for a message that no correct peer could send, if its checksum fits. Other invalid and unsent messages
are remarks, and the verdict counts all drops.
"""
