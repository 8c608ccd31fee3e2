"""Connections between nodes: identity, admission, inbound and outbound links, and relaying."""
