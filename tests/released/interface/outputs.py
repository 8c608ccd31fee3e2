"""JSON keys, the fields of `INFO`, HTTP routes and metrics.

Where a type declares the JSON, the keys come from that type, so that those of rare cases count too. The others come
from the real output.
"""

import io
import json
import re
import sys
from collections.abc import Iterator
from contextlib import closing, redirect_stdout
from http.client import HTTPConnection
from pathlib import Path

import msgspec.inspect

from simulator.explore.campaign.summary import CampaignReport
from simulator.grading.report import Report as GradingReport
from simulator.report.report import ReportFile
from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import Endpoint, Nodes, free_ports, until
from tests.harness.proxy import Proxy
from tests.released.archives import unpack
from typed_raft.admin.status import ClusterStatus
from typed_raft.admin.watcher import Change, Checkpoint
from typed_raft.cli.catalog import Listing
from typed_raft.command import main

DECLARED = (
    ("catalog", Listing),
    ("explore", CampaignReport),
    ("grade", GradingReport),
    ("simulate", ReportFile),
    ("status", ClusterStatus),
    ("watch", Change),
    ("watch", Checkpoint),
)
_ARCHIVES = Path(__file__).parent.parent


def offered(scratch: Path) -> Iterator[str]:
    for command, declared in DECLARED:
        yield from _keys_of_type(msgspec.inspect.type_info(declared), f"json {command} ")
    unpack(_ARCHIVES / "run_1.tar.xz", scratch)
    for command in ("audit summary", "audit verify"):
        yield from _printed_keys(command, str(scratch / "run"))
    unpack(_ARCHIVES / "replica_2.tar.xz", scratch / "replica")
    (database,) = (scratch / "replica").rglob("raft.sqlite")
    yield from _printed_keys("audit log", str(database.parent), "--records")
    yield from _of_processes(scratch)


def _of_processes(scratch: Path) -> Iterator[str]:
    port, node_http, proxy_http = free_ports(3)
    with Nodes(scratch, [Endpoint(port=port, options=("--metrics", f"127.0.0.1:{node_http}"))]) as nodes:
        (node,) = nodes.all
        archiver = ArchiverProcess(scratch / "archive", node.name)
        archiver.start()
        with closing(archiver), Proxy(nodes, "--metrics", f"127.0.0.1:{proxy_http}"):
            until(lambda: 'archive="' in _get(node_http, "/metrics"), "the node has no metric of the archive")
            yield from _of_http("node", node_http, "/")
            yield from _of_http("proxy", proxy_http)
            yield from _printed_keys("members", node.name)
            yield from _printed_keys("archivers", node.name)
            with node.endpoint.connect() as client:
                fields = client.info("everything")
            if sys.platform != "linux":  # a node has these fields only on Linux
                fields = [*fields, "used_memory_rss", "used_memory_rss_human"]
            yield from (f"info {name}" for name in fields if not re.match(r"db\d|cmdstat_|errorstat_|latency_", name))


def _of_http(server: str, port: int, *routes: str) -> Iterator[str]:
    yield from (f"route {server} {route}" for route in (*routes, "/livez", "/readyz", "/metrics") if _get(port, route))
    metrics = _get(port, "/metrics")
    yield from (f"metric {server} {each}" for each in re.findall(r"^# TYPE (typed_raft_.*)", metrics, re.MULTILINE))
    for name, labels in re.findall(r"^(typed_raft_\w+)\{(.*)\}", metrics, re.MULTILINE):
        yield from (f"label {server} {name} {label}" for label in re.findall(r'(\w+)="', labels))


def _get(port: int, route: str) -> str:
    """Return the body; nothing for an unknown route. A probe may fail for a moment, and then says why."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", route)
        response = connection.getresponse()
        return "" if response.status == 404 else response.read().decode()


def _printed_keys(command: str, *arguments: str) -> Iterator[str]:
    with redirect_stdout(io.StringIO()) as output:
        main([*command.split(), *arguments, "--json"])
    printed = json.loads(output.getvalue())
    if "health" in printed:  # the type of `status` covers its keys, which vary with the cluster's state
        printed["health"] = None
    return _keys_of_value(printed, f"json {command} ")


def _keys_of_value(value: object, path: str) -> Iterator[str]:
    if isinstance(value, list):
        for each in value:
            yield from _keys_of_value(each, f"{path}[]")
    elif isinstance(value, dict):
        for key, each in value.items():
            inner = f"{path}.{key if re.fullmatch('[a-z][a-z0-9_]*', key) else '*'}"
            yield inner
            yield from _keys_of_value(each, inner)


def _keys_of_type(declared: msgspec.inspect.Type, path: str) -> Iterator[str]:
    match declared:
        case msgspec.inspect.UnionType():
            for each in declared.types:
                yield from _keys_of_type(each, path)
        case msgspec.inspect.CollectionType():
            yield from _keys_of_type(declared.item_type, f"{path}[]")
        case msgspec.inspect.DictType():
            yield from _keys_of_type(declared.value_type, f"{path}.*")
        case msgspec.inspect.DataclassType() | msgspec.inspect.StructType():
            for field in declared.fields:
                yield f"{path}.{field.encode_name}"
                yield from _keys_of_type(field.type, f"{path}.{field.encode_name}")
