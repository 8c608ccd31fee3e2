"""The files of a data directory besides the database, and helpers for the file system."""
