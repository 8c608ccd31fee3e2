"""Replicated objects: the classes that users derive from, and the process in which a node runs their methods."""
