"""The HTTP endpoint for the metrics of a node or a proxy."""
