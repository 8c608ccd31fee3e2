"""The exception for trail errors that are reported to the operator."""


class TrailError(Exception):
    """An invalid trail setting, or a trail that cannot be created. A node keeps serving in the second case."""
