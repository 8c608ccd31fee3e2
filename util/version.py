"""The version of this release."""

VERSION = "1.0.0"
"""The version of this release, as `MAJOR.MINOR.PATCH`."""
