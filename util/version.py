"""The version of this release."""

VERSION = "2.2.0"
"""The version of this release, as `MAJOR.MINOR.PATCH`."""
