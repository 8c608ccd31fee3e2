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
- `new-term-vote`: not reached unless refused and granted votes can be recognized.
"""
