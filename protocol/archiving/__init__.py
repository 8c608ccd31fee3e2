"""The messages between an archiver and a node."""
