"""Blocking clients that query and administer a running cluster, for the command line and the other tools."""
