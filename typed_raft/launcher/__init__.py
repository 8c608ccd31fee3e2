"""Child processes and ports for nodes on this machine: for the embedded node, the demo and the test cluster."""
