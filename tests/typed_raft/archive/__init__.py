"""Tests of continuous backup and point-in-time recovery."""
