"""A method that hangs or crashes ends only the worker process. Its node keeps serving, and stays the leader."""

import os
import signal

import pytest
import redis

import typed_raft
from tests.typed_raft.objects.classes import Lab
from tests.typed_raft.objects.waiting import has_ended, wait_until
from typed_raft import ObjectError
from typed_raft.testing import LocalCluster

pytestmark = pytest.mark.processes

TIME_LIMIT = "exceeded the time limit of 1 s"


@pytest.fixture
def limited():
    """A node for the methods that are meant to exceed the time limit. A slow machine could abort any other, too."""
    with LocalCluster(1, objects=[Lab], options=["--script-time-limit", "1s"]) as running:
        yield running


@pytest.mark.parametrize(
    ("code", "text"),
    [
        ("while True:\n  try:\n    while True: pass\n  except BaseException: pass", TIME_LIMIT),
        ("while True: self.texts.get(str(random.random()))", TIME_LIMIT),
        ("time.sleep(1000)", TIME_LIMIT),
        ("re.match('(a+)+$', 'a' * 60 + 'b')", TIME_LIMIT),
        ("ctypes.string_at(0)", r"crashed its process \(Segmentation fault"),
        ("os._exit(7)", r"crashed its process \(exit code 7\)"),
    ],
)
def test_misbehaving_method_of_a_replicated_object_is_aborted_and_changes_nothing(request, code, text):
    (node,) = request.getfixturevalue("limited" if text == TIME_LIMIT else "cluster").nodes
    with typed_raft.connect(node.address) as store:
        lab, pid = Lab.open(store, "aborted"), node.pid
        with pytest.raises(ObjectError, match=f"Lab.do on node 0001 changed nothing: it {text}"):
            lab.do(f"self.count = 1\n{code}")
        assert (lab.count, node.pid) == (0, pid)


def test_replicated_object_calls_in_one_transaction_share_the_time_limit(limited):
    with typed_raft.connect(limited.addresses) as store, store.pipeline() as pipeline:
        for _ in range(100):
            pipeline.execute_command("OCALL", "object:Lab:main", "do", '["time.sleep(0.6)"]')
        replies = pipeline.execute(raise_on_error=False)
    assert all(isinstance(reply, redis.ResponseError) and TIME_LIMIT in str(reply) for reply in replies[1:])


def test_replicated_object_method_that_forks_replies_once(store):
    lab = Lab.open(store, "main")
    lab.do("self.count += 1\nif pid := os.fork(): os.waitpid(pid, 0)")
    assert [lab.look(f"result = self.count + {number}") for number in range(3)] == [1, 2, 3]


def test_replicated_object_call_succeeds_after_the_idle_worker_process_was_killed(store):
    lab = Lab.open(store, "main")
    os.kill(worker := lab.look("result = os.getpid()"), signal.SIGKILL)
    wait_until(lambda: has_ended(worker))
    assert lab.look("result = os.getpid()") != worker


def test_output_printed_by_a_replicated_object_method_goes_to_the_node_log(cluster, store):
    Lab.open(store, "main").do("print('from the method')")
    wait_until(lambda: "INFO    from the method" in cluster.nodes[0].log)


def test_endless_replicated_object_method_does_not_outlive_its_node(limited):
    with typed_raft.connect(limited.addresses) as store:
        worker = Lab.open(store, "main").look("result = os.getpid()")
    with redis.Redis(port=limited.nodes[0].port, retry=None) as plain, pytest.raises(redis.ConnectionError):
        plain.execute_command("OCALL", "object:Lab:main", "do", '["os.kill(os.getppid(), 9)\\nwhile True: pass"]')
    wait_until(lambda: has_ended(worker))


def test_method_that_timed_out_is_refused_and_reported_while_others_run():
    with (
        LocalCluster(1, objects=[Lab], options=["--script-time-limit", "5s"]) as cluster,
        typed_raft.connect(cluster.addresses) as store,
    ):
        lab = Lab.open(store, "main")
        with pytest.raises(ObjectError, match="exceeded the time limit"):
            lab.do("time.sleep(1000)")
        with pytest.raises(ObjectError, match=r"SUSPENDED Lab\.do .* refused for another"):
            lab.do("self.count = 1")
        assert "refuses calls of Lab.do" in str(store.info("health"))
        assert "Lab.do" in store.info("metrics")["objects_suspended_seconds"]
        assert lab.count == 0
        wait_until(lambda: "Lab.do exceeded the time limit, so this node refuses" in cluster.nodes[0].log)


@pytest.mark.parametrize("has_failures", [False, True])
def test_time_limit_names_the_quadratic_case_only_if_nested_commands_have_raised(limited, has_failures):
    code = f"""
import sys
sys.modules['typed_raft.objects.execution.savepoints']._EAGER_SIZE = 0
try: self.do('assert not {has_failures}')
except AssertionError: pass
time.sleep(1000)"""
    with typed_raft.connect(limited.addresses) as store, pytest.raises(ObjectError, match=TIME_LIMIT) as raised:
        Lab.open(store, "main").do(code)
    assert ("quadratic" in str(raised.value)) == has_failures
