"""Objects in a cluster: a rolling upgrade and its rollback, nodes that differ, and replay of the trail."""

import importlib.util
import json
import os
import shutil
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import typed_raft
from tests.typed_raft.objects.classes import Bank, Lab, OverdrawnError
from tests.typed_raft.objects.command_line import run
from tests.typed_raft.objects.waiting import children_of, wait_until
from typed_raft import ObjectError
from typed_raft.launcher.ports import reserved_ports
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

OLD = """
from dataclasses import dataclass
from typed_raft import Map, Replicated, command

@dataclass
class Item:
    sold: int = 0
    # ITEM

class Shop(Replicated):
    items: Map[str, Item]

    @command
    def sell(self, name: str) -> int:
        self.items.setdefault(name, Item()).sold += 1
        return self.items[name].sold
"""
NEW = (
    OLD.replace("# ITEM", "price: int = 0")
    + """
    changes: int = 0

    @command
    def set_price(self, name: str, price: int) -> None:
        self.items[name].price = price
        self.changes += 1
"""
)


def test_rolling_upgrade_and_downgrade_of_a_replicated_object_class_under_load_lose_no_data(tmp_path, monkeypatch):
    (source := tmp_path / "shop.py").write_text(NEW)
    spec = importlib.util.spec_from_file_location("shop", source)
    monkeypatch.setitem(sys.modules, "shop", module := importlib.util.module_from_spec(spec))
    spec.loader.exec_module(module)
    source.write_text(OLD)
    stop, sold = threading.Event(), []

    def sell():
        while not stop.wait(0.02):
            sold.append(shop.sell("tea"))

    def restart(node):
        node.stop()
        node.restart()
        cluster.wait_until_serving()
        count = len(sold)
        wait_until(lambda: len(sold) > count + 1 or load.done())

    with (
        LocalCluster(options=["--objects", str(source)]) as cluster,
        typed_raft.connect(cluster.addresses, failover_timeout_s=60) as store,
        ThreadPoolExecutor() as pool,
    ):
        shop, load = module.Shop.open(store, "main"), pool.submit(sell)
        try:
            with pytest.raises(ObjectError, match=r"Shop of node 000\d has no command, query or field 'set_price'"):
                shop.set_price("tea", 3)
            source.write_text(NEW)
            restart(cluster.nodes[0])
            wait_until(lambda: "has other code for Shop" in run("status", cluster.addresses[0]).stdout)
            for node in cluster.nodes[1:]:
                restart(node)
            shop.set_price("tea", 3)
            source.write_text(OLD)
            for node in cluster.nodes:
                restart(node)
        finally:
            stop.set()
        load.result()
        assert sold == list(range(1, len(sold) + 1))
        assert json.loads(store.hget("object:Shop:main/items", "tea")) == {"sold": len(sold), "price": 3}
        assert store.hget("object:Shop:main", "changes") == b"1"


def test_audit_trail_with_replicated_object_calls_replays_without_the_users_module(tmp_path):
    (source := tmp_path / "served.py").write_text("from tests.typed_raft.objects.classes import Bank, Lab")
    options = ["--trail", "full", "--objects", str(source)]
    with LocalCluster(options=options, directory=tmp_path / "nodes") as cluster:
        with typed_raft.connect(cluster.addresses, failover_timeout_s=60) as store:
            bank = Bank.open(store, "main")
            bank.deposit("ann", 5)
            assert bank.draw() != bank.draw()
            store.pexpire("object:Bank:main/balances", 1)
            wait_until(lambda: bank.balance("ann") == 0)
            with pytest.raises(OverdrawnError):
                bank.transfer("ann", "bob", 6)
            ranks = "self.ranks.update({-1: 1, 2: 2}); result = list(self.ranks.irange(-5, reverse=True))"
            assert [Lab.open(store, "main").do(ranks) for _ in range(2)] == [[2, -1]] * 2
            with pytest.raises(ObjectError, match="crashed"):
                Lab.open(store, "main").do("self.count; os._exit(1)")
            bank.draw()
        for node in cluster.nodes:
            node.stop()
    source.unlink()
    for file in (tmp_path / "nodes").glob("*/trail/*"):
        shutil.copy(file, tmp_path)
    verified = run("audit", "verify", tmp_path)
    assert verified.returncode == 0, verified.stdout + verified.stderr
    assert verified.stdout.count("replayed, all match the trail") == 3
    trails = [path for path in (tmp_path / "nodes").rglob("*.jsonl") if '"Bank.draw"' in path.read_text()]
    name, test = json.loads(trails[0].read_text().partition("\n")[0])["node"], tmp_path / "test_store.py"
    extracted = run("audit", "extract", trails[0].parent, "--node", name, "--actor", "store", "-o", test)
    assert extracted.returncode == 0, extracted.stderr
    exec(test.read_text(), names := {})
    assert names["METHODS"]
    next(function for name, function in names.items() if name.startswith("test_"))()


@pytest.mark.real_starts
def test_node_without_the_objects_option_refuses_object_calls_and_starts_no_worker_process():
    with LocalCluster(1) as cluster, typed_raft.connect(cluster.addresses) as store:
        with pytest.raises(ObjectError, match="node 0001 has no class Bank: start every node with --objects"):
            Bank.open(store, "main").deposit("ann")
        assert cluster.nodes[0].pid in children_of(os.getpid())
        assert (store.dbsize(), children_of(cluster.nodes[0].pid)) == (0, [])


@pytest.mark.parametrize(
    ("code", "text"),
    [
        (None, "No module named 'shop'"),
        ("x = 1", "shop.py has no subclass of typed_raft.Replicated"),
        (OLD + "    count = 0", "Shop.count needs an annotation"),
        ("import os; os.abort()", "the import crashed (Aborted"),
    ],
)
def test_node_refuses_to_start_if_its_replicated_objects_module_cannot_be_loaded(tmp_path, code, text):
    if code is not None:
        (tmp_path / "shop.py").write_text(code)
    with reserved_ports(1) as (port,):
        started = run("start", "data", "--address", f"127.0.0.1:{port}", "--objects", "shop", cwd=tmp_path)
    assert started.returncode == 2
    assert "Cannot load --objects shop: " in started.stderr
    assert text in started.stderr
    assert not (tmp_path / "data").exists()
