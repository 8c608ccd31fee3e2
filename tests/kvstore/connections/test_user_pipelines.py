"""Every ACL user gets the fast paths, with the replies and the ACL log of the general path."""

from random import Random

import pytest

from tests.kvstore.connections.served import Served, encoded
from tests.sizes import sized

USERS = ("default", "ann", "zoë")
KEYS = ("app:1", "app:2", "log:1", "é:1", "other")
RULES = (
    *("+@all", "+@all", "+@all", "-@write", "-@read", "+@read", "-get", "+get", "-set", "-exec", "-multi", "-@hash"),
    *("~*", "~*", "resetkeys", "resetkeys ~app:*", "resetkeys %R~app:* %W~log:*", "%R~*", "%W~app:1", "~*:1", "~é*"),
)
SIMPLE = ("GET @", "get @", "SET @ 1", "SET @ 1", "SET @ 2 GET", "INCR @", "MGET @ @", "MSET @ 1 @ 2", "DEL @ @")
SIMPLE += ("HSET @ f v", "STRLEN @", "EXISTS @")
OTHERS = ("LRANGE @ 0 1", "PING", "GET", "MULTI", "EXEC", "EXEC", "PUBLISH news x", "SELECT 1", "ACL WHOAMI")


def pipeline_of(random: Random) -> list[str]:
    keys, shapes = random.sample(KEYS, random.choice([1, 1, 2, 5])), random.sample(SIMPLE, random.choice([1, 2, 9]))
    lines = random.choices(shapes, k=random.choice([1, 1, 2, 5, 12]))
    for _ in range(random.choice([0, 0, 0, 1, 2])):
        user = random.choice(USERS)
        other = random.choice([*OTHERS, f"AUTH {user} x", f"ACL SETUSER {user} {random.choice(RULES)}"])
        lines.insert(random.randint(0, len(lines)), other)
    return [" ".join(random.choice(keys) if word == "@" else word for word in line.split()) for line in lines]


def story(seed: int, served: Served) -> list[object]:
    """Return all that the clients see, while their rules change and the node's copy of those sometimes lags."""
    random, admin, clients, seen = Random(seed), served.connect(), {}, []
    for user in ("admin", *USERS):
        assert served.ask(admin, encoded(f"ACL SETUSER {user} on nopass ~* &* +@all")) == b"+OK\r\n"
    served.ask(admin, encoded("AUTH admin x"))
    for _ in range(120):
        user, served.is_behind = random.choice(USERS), random.random() < 0.3
        if random.random() < 0.3:
            change = f"SETUSER {user} on nopass {random.choice(RULES)}" if random.random() < 0.95 else f"DELUSER {user}"
            seen.append(served.ask(admin, encoded(f"ACL {change}")))
        if user not in clients or clients[user].is_over or clients[user].has_failed_auth:
            clients[user] = served.connect()
            seen.append(served.ask(clients[user], encoded(f"AUTH {user} x")))
        # The users do not change in the middle of a pipeline, unless that changes them itself.
        served.ask(admin, encoded("DBSIZE"))
        seen.append(served.ask(clients[user], encoded(*pipeline_of(random))))
        seen.append([(key, entry.count) for key, entry in served.diagnostics.acl_log.entries.items()])
    return [*seen, served.ask(admin, encoded(*(f"DUMP {key}" for key in KEYS)))]


@pytest.mark.parametrize("seed", range(sized(200)))
def test_replies_and_acl_log_equal_those_of_the_general_path_under_changing_rules(seed):
    fast, general = Served(), Served(has_fast_paths=False)
    assert story(seed, fast) == story(seed, general)
    assert not general.fast_calls
    assert any(call.user in USERS for call in fast.fast_calls)
    assert fast.diagnostics.acl_log.entries


@pytest.mark.parametrize("user", ["default", "ann"])
@pytest.mark.parametrize("rules", ["~* +@all", "resetkeys ~app:* -@all +get +set"])
def test_permitted_commands_of_any_user_take_the_fast_paths(user, rules):
    served = Served()
    client = served.connect()
    assert served.ask(client, encoded(f"ACL SETUSER {user} on nopass {rules}", f"AUTH {user} x")) == b"+OK\r\n" * 2
    assert served.ask(client, encoded("SET app:1 v", "GET app:2")) == b"+OK\r\n$-1\r\n"
    assert served.ask(client, encoded("GET app:1")) == b"$1\r\nv\r\n"
    assert [(call.arguments[0], call.user or "default") for call in served.fast_calls] == [
        ("EXEC", user),
        ("GET", user),
    ]


def run_in_session(served: Served, client, *lines: str) -> bytes:
    session = served.ask(client, encoded("SESSION OPEN")).split()[1].decode()
    counted = " ".join(f"{len(line.split())} {line}" for line in lines)
    return served.ask(client, encoded(f"SESSION RUN {session} 1 {counted}"))


@pytest.mark.parametrize("other", ["SET app:1 v", "GET app:1", "DEL app:1", "LPUSH app:1 v", "MULTI,GET app:1,EXEC"])
@pytest.mark.parametrize(("restricted", "is_denied"), [("default", False), ("ann", True)])
def test_leader_checks_each_command_of_a_session_against_the_user_of_that_session(other, restricted, is_denied):
    served = Served()
    admin, client = served.connect(), served.connect()
    served.ask(client, encoded("ACL SETUSER ann on nopass ~* +@all", "AUTH ann x"))
    served.is_behind = True
    assert served.ask(admin, encoded(f"ACL SETUSER {restricted} resetkeys")) == b"+OK\r\n"
    reply = run_in_session(served, client, "SET app:2 v", *other.split(","))
    assert (reply[:4], reply.count(b"-NOPERM")) == (b"*2\r\n", 2 * is_denied)
