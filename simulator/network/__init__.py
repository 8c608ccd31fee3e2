"""The simulated network: externally visible replica state, message routing and network faults."""
