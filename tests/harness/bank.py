"""The bank that the benchmarks of replicated objects call, and its transfer as Lua scripts."""

from typing import Final

from typed_raft import Map, Replicated, command, query

LUA_TRANSFER: Final = """
local function deposit(account, amount)
  redis.call('HSET', KEYS[1], account, (redis.call('HGET', KEYS[1], account) or 0) + amount)
end
if (redis.call('HGET', KEYS[1], ARGV[1]) or 0) - ARGV[3] < 0 then return redis.error_reply('overdrawn') end
deposit(ARGV[2], ARGV[3])
deposit(ARGV[1], -ARGV[3])
return redis.call('HINCRBY', KEYS[2], 'transfers', 1)
"""
"""The steps of `Bank.transfer`. The check comes first, because a failed script keeps its writes."""

LUA_INCREMENTS: Final = """
if redis.call('HINCRBY', KEYS[1], ARGV[1], -ARGV[3]) < 0 then
  redis.call('HINCRBY', KEYS[1], ARGV[1], ARGV[3])
  return redis.error_reply('overdrawn')
end
redis.call('HINCRBY', KEYS[1], ARGV[2], ARGV[3])
return redis.call('HINCRBY', KEYS[2], 'transfers', 1)
"""
"""The same effect with the fewest commands."""


class OverdrawnError(Exception):
    """A transfer exceeds the balance of its source."""


class Bank(Replicated):
    """The class of the tutorial."""

    balances: Map[str, int]
    transfers: int = 0

    @command
    def deposit(self, account: str, amount: int) -> None:
        """Add to a balance."""
        self.balances[account] = self.balances.get(account, 0) + amount

    @command
    def transfer(self, source: str, target: str, amount: int) -> int:
        """Move money, and return the number of transfers so far."""
        self.deposit(target, amount)
        self.deposit(source, -amount)
        if self.balances[source] < 0:
            raise OverdrawnError(source)
        self.transfers += 1
        return self.transfers

    @query
    def balance(self, account: str) -> int:
        """Return one balance."""
        return self.balances.get(account, 0)

    @query
    def total(self) -> int:
        """Return the sum of all balances."""
        return sum(self.balances.values())
