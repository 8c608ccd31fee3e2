"""Clients that time out by themselves and resend, against a scripted node that leaves the first write unanswered."""

import pytest

from tests.typed_raft.proxy.scripted_node import EXECUTED, NOT_EXECUTED, run, until


@pytest.mark.parametrize("result", [EXECUTED, NOT_EXECUTED])
def test_proxy_logs_a_client_that_timed_out_and_does_not_send_its_write_again(result) -> None:
    async def scenario(setup):
        await setup.leave(b"INCR n\r\n")
        setup.fail_over(result)
        await until(lambda: not setup.clients.open)
        assert (setup.node.runs, setup.clients.buffered_bytes) == ([["INCR", "n"]], 0)
        assert "Set the client's timeout 5 s above --timeout" in setup.log[0]

    run(scenario)


@pytest.mark.parametrize("is_decided", [False, True])
def test_proxy_executes_a_write_with_the_same_words_as_that_of_a_client_that_timed_out(is_decided) -> None:
    async def scenario(setup):
        await setup.leave(b"INCR n\r\n")
        if is_decided:
            setup.fail_over(EXECUTED)
            await until(lambda: not setup.clients.open)
        reader, _ = await setup.send(b"INCR n\r\n")
        return await reader.readline()

    assert run(scenario) == b":7\r\n"


def test_proxy_completes_a_write_across_a_failover_although_its_client_disconnected_at_once() -> None:
    async def scenario(setup):
        await setup.leave(b"INCR n\r\n", ticks=0)
        setup.fail_over(NOT_EXECUTED)
        await until(lambda: not setup.clients.open)
        return setup.node.runs, setup.log

    assert run(scenario) == ([["INCR", "n"]] * 2, [])
