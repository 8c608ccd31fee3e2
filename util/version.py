"""The version of this release."""

VERSION = "0.4.0"
"""The version of this release, as `MAJOR.MINOR.PATCH`."""
