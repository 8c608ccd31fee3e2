"""The log and the snapshot: their stored parts, and the changes that are buffered for the next sync."""
