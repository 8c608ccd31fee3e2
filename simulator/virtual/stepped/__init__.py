"""A virtual cluster that its caller advances step by step, for `play` and for the public `VirtualCluster`."""
