"""One simulation run as a state machine: its clients, its network and its scheduled events."""
