"""Cluster-wide checks, mostly of liveness, that run periodically during a virtual run and at its end."""
