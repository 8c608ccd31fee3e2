"""The version of this release."""

VERSION = "0.7.0"
"""The version of this release, as `MAJOR.MINOR.PATCH`."""
