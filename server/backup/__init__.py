"""Backups: the file format, reading a replica's data, and restoring into a new data directory."""
