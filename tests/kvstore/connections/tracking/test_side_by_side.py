"""Client-side caching, compared with a real Redis: the same replies, and the same invalidations for each client."""

import re
from itertools import zip_longest
from random import Random

import pytest

from protocol.resp import invalidations
from tests.kvstore.commands.reference import VERSION, started
from tests.kvstore.connections.tracking.talk import RealTalk, Talk, decoded
from tests.sizes import sized

pytestmark = [pytest.mark.processes, pytest.mark.skipif(VERSION != (7, 2), reason="needs Redis 7.2 in REDIS_SERVER")]

_STARTS = (invalidations.PUSH.encode(), invalidations.MESSAGE.encode())
_KEY = re.compile(r"\b[abc][12]\b")
_FIELDS = re.compile(rb"tracking_(?:clients|total_\w+):\d+|flags=\w+|redir=-?[0-9]+")


class Both:
    """Sends each step to both servers, and compares. `{name}` in a step stands for the ID of that client."""

    def __init__(self, real: RealTalk, *, at_leader: bool) -> None:
        self._talks = Talk(at_leader=at_leader), real
        self._ids = {}, {}
        self.invalidations = 0

    def open(self, name: str, protocol: int = 3) -> None:
        for talk, ids in zip(self._talks, self._ids, strict=True):
            ids[name] = decoded(talk.step(name, f"HELLO {protocol}; CLIENT ID")[name])[1]

    def close(self, name: str) -> None:
        for talk in self._talks:
            talk.close(name)

    def step(self, name: str, lines: str) -> None:
        ours, real = (
            {each: _comparable(frames, ids) for each, frames in talk.step(name, lines.format(**ids)).items()}
            for talk, ids in zip(self._talks, self._ids, strict=True)
        )
        for each, (replies, pushed) in real.items():
            for number, (found, expected) in enumerate(zip_longest(ours[each][0], replies)):
                assert found == expected, f"reply {number} to {each} after {name}: {lines}"
            assert ours[each][1] == pushed, f"invalidations of {each} after {name}: {lines}"
        self.invalidations += sum(len(pushed) for _, pushed in real.values())


def _comparable(frames: list[bytes], ids: dict[str, int]) -> tuple[list, set[bytes]]:
    """Return the replies in order, with a name in place of a client's ID, and the set of invalidations."""
    found = []
    for frame in (each for each in frames if not each.startswith(_STARTS)):
        if fields := _FIELDS.findall(frame):
            found.append([_without_connection_details(each) for each in fields])
        else:
            named = re.sub(rb"(redirect|broken)\r\n:([1-9]\d*)", lambda at: at[1] + _name(ids, at[2]), frame)
            found.append(named)
    return found, {frame for frame in frames if frame.startswith(_STARTS)}


def _without_connection_details(field: bytes) -> bytes:
    """Drop a client's ID, and the flag `U` of Redis' Unix socket."""
    return re.sub(rb"redir=[1-9]\d*", b"redir=ID", field).replace(b"=U", b"=N").replace(b"U", b"")


def _name(ids: dict[str, int], number: bytes) -> bytes:
    return next(name for name, each in ids.items() if each == int(number)).encode()


@pytest.fixture(params=[True, False], ids=["leader", "follower"])
def both(request, tmp_path_factory):
    for path in started(tmp_path_factory.mktemp("tracking")):
        real = RealTalk(path)
        yield Both(real, at_leader=request.param)
        for client in real.clients.values():
            client.close()


ON = "CLIENT TRACKING ON"
INFO = "CLIENT TRACKINGINFO; CLIENT INFO"
OPTIONS = (
    *("", "BCAST", "OPTIN", "OPTOUT", "NOLOOP", "optin noloop", "OPTIN OPTOUT", "BCAST OPTIN", "PREFIX a", "PREFIX"),
    *("BCAST PREFIX b PREFIX a", "BCAST PREFIX ab", "BCAST PREFIX c", "BCAST PREFIX ''", "REDIRECT", "REDIRECT x"),
    *("REDIRECT 0", "REDIRECT 99999", "REDIRECT {w}", "REDIRECT {w} REDIRECT {w}", "NONSENSE"),
)


@pytest.mark.parametrize("protocol", [2, 3])
def test_options_have_the_replies_and_flags_of_redis(both: Both, protocol: int) -> None:
    both.open("w")
    both.open("a", protocol)
    both.step("a", f"CLIENT GETREDIR; {INFO}; CLIENT CACHING YES; CLIENT TRACKING MAYBE; CLIENT TRACKING OFF X")
    both.step("a", f"{ON} BCAST PREFIX y PREFIX x PREFIX yz; {INFO}; {ON}; CLIENT GETREDIR; RESET; HELLO 9; {INFO}")
    rng = Random(protocol)
    for first in OPTIONS:
        caching = f"CLIENT CACHING YES; CLIENT CACHING no; CLIENT CACHING X; {INFO}; PING; {INFO}"
        again = "; ".join(f"{ON} {each}; {INFO}" for each in rng.sample(OPTIONS, 5))
        both.step("a", f"{ON} {first}; {INFO}; {caching}; {again}; INFO CLIENTS STATS; CLIENT TRACKING OFF; {INFO}")


def test_redirected_invalidations_are_those_of_redis(both: Both) -> None:
    for name, protocol in (("w", 2), ("a", 2), ("b", 3), ("subscriber", 2), ("silent", 2), ("pushes", 3)):
        both.open(name, protocol)
    both.step("subscriber", "SUBSCRIBE __redis__:invalidate")
    for target in ("subscriber", "silent", "pushes"):
        both.step("a", f"{ON} REDIRECT {{{target}}}; GET k")
        both.step("b", f"{ON} BCAST REDIRECT {{{target}}}")
        both.step("w", "MSET k 1 j 2")
    both.step("b", f"CLIENT TRACKING OFF; {ON} REDIRECT {{pushes}}; GET k")
    both.step("a", f"{ON} REDIRECT {{subscriber}}")
    both.step("w", "FLUSHALL")
    both.step("b", "GET k")
    both.close("pushes")
    both.step("w", "SET k 2")
    both.step("b", INFO)
    assert both.invalidations >= 6


def test_table_counts_and_limit_are_those_of_redis(both: Both) -> None:
    for name in "ab":
        both.open(name)
        both.step(name, f"CONFIG GET tracking-table-max-keys; {ON}; MGET k {name}")
        both.step(name, "INFO CLIENTS STATS")
    both.step("a", "SET k 1; DEL a b")
    both.step("a", "INFO CLIENTS STATS; CONFIG SET tracking-table-max-keys -1; CONFIG SET tracking-table-max-keys 0")
    assert both.invalidations == 2


def _command(rng: Random) -> str:
    key, other = rng.sample(("a1", "a2", "b1", "c1"), 2)
    reads = (
        *(f"GET {key}", f"MGET {key} {other}", f"EXISTS {key}", f"HGETALL {key}", f"TTL {key}x", f"TYPE {key}"),
        *(f"LRANGE {key} 0 -1", f"SUNION {key} {other}", f"XREAD STREAMS {key}x 0", "DBSIZE", "GET", "NONSENSE"),
        f"""EVAL "return redis.pcall('strlen', '{key}') == 0" 0""",
        f"""EVAL_RO "return redis.call('exists', '{key}')" 1 {other}""",
    )
    writes = (
        *(f"SET {key} {rng.randrange(9)}", f"SET {key} 1 NX", f"DEL {key}", f"INCR {key}", f"HSET {key} f 1"),
        *(f"RENAME {key} {other}", f"SADD {key} m", f"SREM {key} n", f"RPUSH {key} e", f"LPOP {key}", f"GETDEL {key}"),
        *(f"EXPIRE {key} 9999", f"PERSIST {key}", f"MSET {key} 1 {other} 2", f"COPY {key} {other}"),
        f"""EVAL "return redis.call('set', '{key}', 3)" 0""",
    )
    return rng.choice(rng.choice((reads, writes)))


@pytest.mark.parametrize("seed", range(sized(10, sample=1)))
def test_generated_commands_invalidate_the_same_keys_as_in_redis(both: Both, seed: int) -> None:
    """Two cases with BCAST are left out, because they differ as `docs/commands.md` says; the next test has them."""
    rng = Random(seed)
    modes = {
        "plain": "",
        "in": "OPTIN",
        "out": "OPTOUT",
        "all": "BCAST",
        "some": "BCAST NOLOOP PREFIX a PREFIX b",
        "untracked": None,
    }
    for name, mode in modes.items():
        both.open(name)
        both.step(name, "PING" if mode is None else f"{ON} {mode}")
    for _ in range(150):
        name, lines, kind = rng.choice(tuple(modes)), _command(rng), rng.random()
        if kind < 0.2:
            second = _command(rng)
            may_outdate_a_read = name in {"all", "some"} and set(_KEY.findall(lines)) & set(_KEY.findall(second))
            lines = f"MULTI; {second}; EXEC" if may_outdate_a_read else f"MULTI; {lines}; {second}; EXEC"
        if name == "some" and "call('set'" in lines:
            name = "all"
        if name in {"in", "out"} and rng.random() < 0.5:
            lines = f"CLIENT CACHING {'YES' if name == 'in' else 'NO'}; {lines}"
        if kind > 0.97:
            both.step(name, "SET filled 1")
            lines = rng.choice(("FLUSHALL", "FLUSHDB ASYNC"))
        elif kind > 0.93:
            lines = f"SELECT {rng.randrange(2)}"
        both.step(name, lines)
    assert both.invalidations > 50


def test_broadcast_client_with_noloop_is_told_of_a_read_that_it_outdated_and_of_the_writes_of_its_script() -> None:
    talk = Talk(at_leader=True)
    talk.step("a", f"HELLO 3; {ON} BCAST NOLOOP")

    def pushed(lines: str) -> set[bytes]:
        return _comparable(talk.step("a", lines)["a"], {})[1]

    told = {b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"}
    assert pushed("SET k 0") == set()
    assert pushed("""EVAL "return redis.call('set', 'k', 1)" 0""") == told
    assert pushed("MULTI; GET k; SET k 2; EXEC") == told
