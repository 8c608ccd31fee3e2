"""No path through a real node leaves a UTF-8 form attached to a stored string: see `util/string_copies.py`."""

import sys
from pathlib import Path

import pytest
import redis

from tests.harness import real_data
from tests.harness.bank import Bank
from tests.harness.damage import flip_in, scrub, stored_records
from tests.harness.nodes import Node, Nodes, free_ports, until
from tests.harness.string_probe import report_of

KEYS = 600
SCRIPT = "redis.call('SET', KEYS[2], redis.call('LINDEX', KEYS[1], 0)) return redis.call('LRANGE', KEYS[1], 0, 9) -- é"
COMMANDS = (
    ("SET", "длинный", real_data.compressed(1, 50_000)),
    ("APPEND", "длинный", "é"),
    ("SET", "marked", "é, and the place of the damage"),
    ("RPUSH", "список", *(real_data.text(n, 40) for n in range(2400))),
    ("HSET", "хеш", "имя", "José", "фото", real_data.compressed(2, 5000)),
    ("HSET", "был большим", "имя", "José", "фото", "x" * 1000),
    ("HDEL", "был большим", "фото"),
    ("SADD", "множество", "один", "два"),
    ("ZADD", "рейтинг", 1, "один", 2, "два"),
    ("XADD", "поток", "*", "имя", "José"),
    ("LTRIM", "список", 0, 1150),  # weighs a rewrite of the rest, and decides against it
    *(
        ("COPY", key, f"{key} 2")
        for key in ("длинный", "список", "хеш", "был большим", "множество", "рейтинг", "поток")
    ),
    ("SORT", "множество", "ALPHA", "STORE", "по порядку"),
    ("ZUNIONSTORE", "сумма", 2, "рейтинг", "множество"),
    ("HEXPIRE", "хеш", 9999, "FIELDS", 1, "имя"),
    ("EXPIRE", "хеш", 9999),
    ("RENAME", "хеш 2", "хеш 3"),
    ("EVAL", SCRIPT, 2, "список", "из скрипта"),
    ("DUMP", "хеш"),
    ("KEYS", "*"),
)


def has_event(node: Node, name: str) -> bool:
    return any(f'"{name}"'.encode() in file.read_bytes() for file in node.directory.rglob("*.jsonl"))


@pytest.mark.processes
@pytest.mark.parametrize("trail", ["events", pytest.param("full", marks=pytest.mark.repeat)])
@pytest.mark.real_starts
def test_stored_strings_keep_their_size_on_every_path(tmp_path: Path, trail: str) -> None:
    options = ("--trail", trail, "--objects", "tests.harness.bank")
    nodes, probes = Nodes(tmp_path, options=options, size=1), {}

    def probed(node: Node) -> Node:
        probes[node] = free_ports(1)[0]
        node.program = (sys.executable, "-m", "tests.harness.string_probe", str(probes[node]))
        return node

    def check(path: object) -> None:
        goal = leader.info()["applied_index"]
        until(lambda: all(node.info().get("applied_index", 0) >= goal for node in probes))
        for count, enlarged in map(report_of, probes.values()):
            assert count > KEYS // 3
            assert not enlarged, path

    leader = probed(nodes.all[0])
    with nodes, redis.Redis(port=leader.endpoint.port) as client:
        nodes.elections.end()
        real_data.write(leader.endpoint.port, real_data.mixed(range(KEYS)))
        for command in COMMANDS:
            client.execute_command(*command)
            check(command[:2])

        bank = Bank.open(client, "банк")
        for name in "José", "Пётр", "José":
            bank.deposit(name, 1)
        assert bank.total() == 3
        check("objects")

        for _ in range(14):  # so that the snapshot is cheaper than the log
            client.set("filler", "x" * 1_000_000)
        client.mset({f"ключ {n}": "é" for n in range(2000)})
        until(lambda: stored_records(leader) > 2000 + 2 * 1150 + KEYS)
        (learner := probed(nodes.add("--join", leader.name, "--learner"))).start()
        until(lambda: has_event(learner, "snapshot.installed"))
        client.set("реплика", "José")
        check("a snapshot")

        learner.restart()
        check("a restart")

        assert scrub(leader)[0] == 0
        assert flip_in(leader, b"the place of the damage")
        assert "repaired" in scrub(leader)[1][leader.name]
        check("a repair")
