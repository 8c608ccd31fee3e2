"""`typed-raft grade`: directed tests that steer any replica into the situation that one rule of Raft exists for.

Outside the milestones `election` and `liveness`, a test judges only the replies to clients. A design can hide a bug:

- `figure-8`: hidden if a new leader's no-op always arrives with the older entries, as when a message holds 70 or more.
- `follower-commit`, `heartbeat-check`, `follower-ack`: hidden if every AppendEntries to a follower with a conflict
  carries the entries that replace it.
- `first-entry`: hidden if the first entry is a no-op.
- `keep-vote`, `durable-vote`: hidden if voters ignore candidates while they hear a leader, and there is no pre-vote; or
  a candidate counts only the replies to its latest pre-vote.
- `stale-votes`, for votes that are kept from one campaign to the next: hidden if there is a pre-vote.
- `reply-term`: hidden if a leader without a majority steps down, or if followers do not reply to an earlier term.
- `step-down`: in part, for the same two reasons.
- `new-term-vote`: not reached unless refused and granted votes can be recognized.

The limits behind the verdicts:

- A lack of progress is not excused by a busy machine if a replica kept a CPU busy or flooded its output.
- A livelock fails sooner than a stall: once the majority has exchanged 100,000 messages, the test waits for only 10
  election timeouts. If replicas that still serve requests reach 500,000 messages, the verdict is `not reached`.
- `election` fails if no leader keeps its term for 3 s and three election timeouts within a minute, without any request.
- `step-down`, `reply-term`, `durable-term` and `confirmed-reads` can pass because a leader has stepped down. So they
  are `not reached` unless a leader keeps its term for 10 s.
- A rule of `liveness` fails if three attempts show the mistake before one goes well.
- Tests find written values in messages as text, base64, base85, hex, zlib, gzip, bzip2 or xz. Hints recognize terms,
  votes and commit indexes by their usual names.
- In the simulator protocol, a put that does not get `ok` may take effect or not, even after a `redirect`.
"""
