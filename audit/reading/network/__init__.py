"""Conversion of the simulator's network trail and the replicas' captured output into ordinary trail records.

If the replicas wrote no trails (third-party replicas, for example), `network_only` reconstructs the run from the
traffic. Otherwise `supplement` adds the facts that only the network knows.
"""
