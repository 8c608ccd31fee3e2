"""Connections between nodes: identity, admission, inbound and outbound links, and relaying.

Clients and other nodes connect to the same port. Each node opens two connections to every peer
(`server/peers/outbound.py`). The `bulk` connection carries snapshots and messages above 64 kB. The `urgent` connection
carries the rest, so votes and heartbeats never wait behind a large message. On the wire, a message is a four-byte
length followed by the same JSON as in the simulator protocol, with long strings attached as raw bytes.

If the link between two nodes fails, a third node relays their messages (`server/peers/relay.py`).
"""
