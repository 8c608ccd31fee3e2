"""The failover logic of `typed_raft.connect` and `typed-raft proxy`, without I/O. The simulator runs it too.

An application's connection moves between nodes, and each of its requests executes once. A failover has these steps:

1. A write is sent with its session's next number (`session`). The cluster stores the reply with the write's changes.
2. The `Link` breaks, or its node is silent, is down or stalled (`witnesses`), or refuses: `NodeLostError`.
3. The main loop (`connection`) catches that. The writes in flight stay in the queue, now *in doubt* (`requests`).
4. `attachment` tries the `nodes` until one of the same cluster (`identity`) has a majority, and repeats the login and
   the rest of the connection's `state` there. A `subscriber` resumes at its log position; `tracking` drops the cache.
5. `session` asks for the result of the number in doubt. It gets the stored replies, or the cluster bars that number.
6. The requests that have not executed are sent again (`dispatcher`, `blocking`).

If that takes too long, `GiveUpError` ends the connection: the requests in doubt get `UNKNOWN`, the rest `UNAVAILABLE`.
The proxy keeps its client's connection, and replies `LOADING` if a resend is safe (`sharing.refusal`).

A *driver* owns the sockets and the clock, and calls the connection at each event; `driver` is that for event loops.
The proxy adds `sharing`, which lets many clients use few sockets and sessions.
"""
