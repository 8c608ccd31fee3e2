"""Fault campaigns: long runs of real nodes with a verdict. `python -m tests.campaigns` lists them."""
