"""The simulated world of a virtual run: the scheduler, machines, processes and disks, and the invariant monitor."""
