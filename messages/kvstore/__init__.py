"""Messages that only the store uses. Raft's actors carry some of them, but never look inside.

`gateway` and `store` have the unions of those two actors. A client's request is a `call`, reaches the leader by
`forwarding`, and enters the log as a `batch`.
"""
