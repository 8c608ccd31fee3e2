"""The parsers that are fuzzed."""

from collections.abc import Callable
from typing import Final, NamedTuple

from tests.parsers import clients, files, nodes


class Target(NamedTuple):
    """`check` takes any bytes, and raises only for a bug. `seeds` returns the inputs from which the fuzzer starts."""

    check: Callable[[bytes], None]
    seeds: Callable[[], list[bytes]]
    is_json: bool = False


TARGETS: Final = {
    "resp": Target(clients.check_resp, clients.resp_seeds),
    "acl": Target(clients.check_acl, clients.acl_seeds),
    "admin": Target(clients.check_admin, clients.admin_seeds),
    "frames": Target(nodes.check_frames, nodes.frame_seeds, is_json=True),
    "rdb": Target(files.check_rdb, files.rdb_seeds),
    "jsonl": Target(files.check_jsonl, files.jsonl_seeds, is_json=True),
    "simulator": Target(nodes.check_simulator, nodes.simulator_seeds, is_json=True),
}
