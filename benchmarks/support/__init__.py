"""Support code for the benchmarks and for tests with real processes: cluster launchers, clients and faults."""
