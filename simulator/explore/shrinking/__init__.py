"""Shrinking: reducing a failing scenario to a small one that violates the same rule."""
