"""Sockets, polling, TLS and client connections."""
