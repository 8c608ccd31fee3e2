"""Waits for events in other processes."""

from tests.harness.nodes import until


def wait_until(look, timeout_s=90):
    """Poll `look` until it returns a true value, and return that. The timeout only ends a hang."""
    return until(look, timeout_s=timeout_s)
