"""Real clusters for tests, campaigns and benchmarks: the launcher, the fault injector and the load clients."""
