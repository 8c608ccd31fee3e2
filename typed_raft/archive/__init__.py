"""Continuous backup and point-in-time recovery. An archive is a directory of base backups and log segments."""
