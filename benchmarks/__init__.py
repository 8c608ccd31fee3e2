"""Benchmarks. `python -m benchmarks` lists them, and `python -m benchmarks NAME` runs one.

Timing is measured here, never in the test suite. Comparisons use interleaved runs and report ratios of medians, so that
other load on the machine affects both sides alike. The clusters and clients come from `tests.harness`.
"""
