"""Clients that send random commands to a `Stage`, and the check of their history."""

from collections import Counter
from itertools import cycle

from linearizability import check
from tests.kvstore.stage import Client, Stage

CLIENTS = 6
UNTIL_S = 12.0


def run_clients(stage: Stage) -> tuple[Counter[str], list]:
    """Run the clients, and then let the cluster settle."""
    clients = [Client(stage, f"c{number}", until_s=UNTIL_S) for number in range(CLIENTS)]
    for client, name in zip(clients, cycle(stage.cluster.nodes)):
        stage.cluster.at(3.0, lambda client=client, name=name: client.begin(name))
    stage.clients_to_break = clients
    stage.cluster.run(UNTIL_S + 8)
    counts = sum((client.counts for client in clients), Counter())
    return counts, [operation for client in clients for operation in client.history]


def check_history(stage: Stage, counts: Counter[str], history: list) -> None:
    assert check(history) is None
    done, unknown = counts["incr OK"], counts["incr UNKNOWN"]
    records = [store_of(node).records for node in stage.cluster.nodes.values() if not node.is_dead]
    values = {records.keyspace.content("k/0.0/count") for records in records}
    assert len(values) == 1, "the running nodes have different values"
    value = int(str(values.pop()).rpartition(":")[2])
    assert done <= value <= done + unknown


def store_of(node):
    return node.store
