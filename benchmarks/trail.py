"""Overhead of the audit trail: the rate of SET on 64 connections with each `RAFT_TRAIL_LEVEL`."""

import tempfile
from pathlib import Path

from benchmarks.cluster import RedisEndpoint
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Endpoint, Nodes, free_ports
from tests.harness.throughput import Load

if __name__ == "__main__":
    benchmark_parser("trail", __doc__).parse_args()
    for level in ("off", "events", "full"):
        endpoints = [Endpoint(port=port, inside=("env", f"RAFT_TRAIL_LEVEL={level}")) for port in free_ports(3)]
        with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory), endpoints) as nodes:
            print(level, RedisEndpoint(level, nodes.leader().endpoint.port).run_load(Load(kind="SET", connections=64)))
