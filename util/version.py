"""The version of this release."""

VERSION = "0.9.0"
"""The version of this release, as `MAJOR.MINOR.PATCH`."""
