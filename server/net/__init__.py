"""A node's side of its port: accepting, polling, TLS handshakes and client connections."""
