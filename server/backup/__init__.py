"""Backups: the format of the file, what goes into one, and the data directory that is made of it."""
