"""Small helpers that several packages share. This package imports no other package of the project."""
