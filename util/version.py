"""The version of this release."""

VERSION = "0.10.0"
"""The version of this release, as `MAJOR.MINOR.PATCH`."""
