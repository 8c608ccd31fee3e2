"""Addresses, sockets, TLS and the handshake."""
