"""`SESSION`, by which a request executes exactly once. `client_failover/README.md` describes the protocol.

**Subscribers.** A subscriber must know how far it has read, so that it can continue at another node. `SESSION MESSAGES`
replies with a position in the log. All messages up to that position come before this reply, and all later messages come
after it. Ask for the position after each change of your subscriptions, and once a second, even between other requests.
For each subscription, count the messages that arrive after the latest position.

After a failover, continue on the next node like this:

1. Subscribe again, and send `SESSION MESSAGES position` with your latest position.
2. Drop all messages until you receive `+NOTICE REPLAY`.
3. The node now sends the messages since your position again, and then replies with a new position.
4. For each subscription, skip as many messages as you had counted, because you have already delivered them. If the node
   lags, some of those arrive after its reply.

**Client-side caching.** An attached connection must send `SESSION INVALIDATIONS` before `CLIENT TRACKING ON`. It then
gets every invalidation itself, as a RESP3 push, even with RESP2 or `REDIRECT`. The client converts or forwards these
pushes.

Tell the application to drop its cache in these cases:

- The connection to the node has ended. Send both commands again to the next node.
- A reply has come from `SESSION RESULT`, because no node tracks its keys.
- The connection has ended between `CLIENT CACHING` and its command. Drop the cache after that command's reply.
- The node is silent. While a request of a tracking client waits, the node sends `+NOTICE ALIVE` ten times a second. An
  idle client can repeat `SESSION INVALIDATIONS` as a ping.

**Moving sooner.** Another node can tell sooner that a client should move. Ask it on a new connection, which needs no
login:

- **If your node is silent** for half a second, or for the time in `+NOTICE ELECTION-TIMEOUT`, send `SESSION DOWN host
  port`, with the last address from your node's `SESSION NODES`. Move if the reply is 1: a majority cannot reach that
  member, and no large command explains its silence.
- **After `+NOTICE STALLED`**, send `SESSION NODES`. Addresses or `NOAUTH` in reply show that the other node reaches a
  leader. Move if your node still sends the notice 0.1 s after that.
"""
