"""A respelled key stays noticed in an object's record from which release 1.0.0 has dropped `former_keys`."""

import enum
import json

import pytest

from typed_raft import Map, ObjectError, Replicated, command


def paints(members, hashes):
    color = enum.StrEnum("Color", members)

    class Paints(Replicated):
        cans: Map[color, int]
        days: int = 0

        @command
        def fill(self, name: str) -> None:
            self.cans[color[name]] = 5

        @command
        def look_up(self, name: str) -> int | None:
            return self.cans.get(color[name])

        @command
        def wait(self) -> None:
            self.days += 1

    stored = (local := Paints.local())._replicated_access.connection.store.hashes
    stored.update(hashes)
    return local, stored


@pytest.mark.parametrize("member", ["GREY", "RED"])
def test_lookup_checks_all_keys_if_only_the_mark_of_former_keys_is_stored(member):
    grey, hashes = paints("RED GREY", {})
    grey.fill(member)
    gray, hashes = paints("RED GRAY", hashes)
    gray.wait()
    del (record := json.loads(hashes[""]["$schema"]))["fields"]["cans"]["former_keys"]
    hashes[""]["$schema"] = json.dumps(record)
    gray, hashes = paints("RED GRAY", hashes)
    if member == "GREY":
        with pytest.raises(ObjectError):
            gray.look_up("GRAY")
    else:
        assert gray.look_up("GRAY") is None
    assert paints("RED GREY", hashes)[0].look_up(member) == 5
