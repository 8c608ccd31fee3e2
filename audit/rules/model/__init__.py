"""The audit's own model of a cluster (logs, membership and state), rebuilt record by record."""
