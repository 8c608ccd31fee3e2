"""Backups: what is in one, and what is made of it."""
