"""Backups: their content, and restoring them."""
