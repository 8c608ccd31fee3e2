"""Files recorded during a run: the network trail and the replicas' output logs."""
