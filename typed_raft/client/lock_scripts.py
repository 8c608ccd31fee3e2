"""The server's side of a lock: Lua scripts, each of which is safe to repeat.

| Key | Content |
|---|---|
| `NAME:queue` | The contenders' IDs, sorted by token. The first one with a lease holds the lock. It has a TTL. |
| `NAME:lease:ID` | `TOKEN TTL_MS REVISION VALUE`, with a TTL. |
| `NAME:wake:ID` | A list that the contender blocks on while it waits. |
| `NAME:owner` | The holder's token and value, for observers. |
| `NAME:token` | The last fencing token. |
| `NAME:last-token` | `typed-raft TOKEN`: a copy that shows that `NAME:token` belongs to a lock. It outlives that key. |

Clients of 2.1.0 share these keys, and take a `NAME:token` with a TTL for a key of the application. So it never has one:
`RETIRE` deletes it once the queue is empty.

Except for `RETIRE`, the scripts take the queue as their key, and the name, the contender's ID and its TTL in
milliseconds as their first arguments. A string as the reply is the name of a key that belongs to the application.
"""

from typing import Final

COUNTER_KEPT_MS: Final = 5000
"""The time for which the last token is kept after its use. Tokens grow unless cluster time is set back by more."""
PLACE_MS_PER_CONTENDER: Final = 100
"""A waiter's TTL is at least this times the length of the queue, which bounds the rate of all waiters' renewals."""
PLACE_MS_MAX: Final = 60_000

_ALLOW_OOM: Final = "#!lua flags=allow-oom"

READ_STRING: Final = """
-- Return a key's string, nil if the key does not exist, or true if it has another type.
local function read(key)
  local kind = redis.call('TYPE', key).ok
  if kind == 'string' then return redis.call('GET', key) elseif kind ~= 'none' then return true end
end
"""

_COMMON: Final = f"""{READ_STRING}
local queue, name, id, ttl = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3])
local leases, wakes, owner = name .. ':lease:', name .. ':wake:', name .. ':owner'
local lease, counter, copy = leases .. id, name .. ':token', name .. ':last-token'
local record = redis.call('GET', lease)
local token = record and string.match(record, '^%d+')

-- Return the match in a key's string, nil if the key does not exist, or false if it has other contents.
local function field(key, pattern)
  local text = read(key)
  return text and (text ~= true and string.match(text, pattern) or false)
end

local function is_id(member) return #member == 32 and string.match(member, '^%x+$') end

local function is_queue_intact()
  local kind = redis.call('TYPE', queue).ok
  if kind ~= 'zset' then return kind == 'none' end
  for index = -1, 0 do
    local entry = redis.call('ZRANGE', queue, index, index, 'WITHSCORES')
    if not is_id(entry[1]) or tonumber(entry[2]) % 1 ~= 0 then
      -- The application has added to this contender's queue, and its members must not expire with it.
      if redis.call('ZSCORE', queue, id) then redis.call('PERSIST', queue) end
      return false
    end
  end
  return redis.call('PTTL', queue) >= 0 and (token or redis.call('EXISTS', counter) == 1)
end

local function extend(ms)
  redis.call('PEXPIRE', lease, ms)
  if redis.call('PTTL', queue) < ms then redis.call('PEXPIRE', queue, ms) end
end

-- Return the ID and remaining TTL of the nearest contender before or after `score`, and remove expired ones.
local function neighbour(command, score, limit)
  while true do
    local other = redis.call(command, queue, '(' .. score, limit, 'LIMIT', 0, 1)[1]
    if not other then return end
    if not is_id(other) then error(queue .. ' has a member that no lock has added') end
    local left = redis.call('PTTL', leases .. other)
    if left >= 0 then return other, left end
    redis.call('ZREM', queue, other)
  end
end
local function predecessor(score) return neighbour('ZREVRANGEBYSCORE', score, '-inf') end
local function successor(score) return neighbour('ZRANGEBYSCORE', score, '+inf') end

-- A full store may refuse this. The waiter then notices the change at its next renewal.
local function wake(other, left)
  if other and type(redis.pcall('RPUSH', wakes .. other, 1)) == 'number' then
    redis.call('PEXPIRE', wakes .. other, left + 1)
  end
end

-- Cut the longer TTL of a waiter that has become the first in the queue, and let its successor see the new one.
local function promote(other)
  local score, ms = string.match(redis.call('GET', leases .. other), '^(%d+) (%d+)')
  if ms and redis.call('PTTL', leases .. other) > tonumber(ms) then
    redis.call('PEXPIRE', leases .. other, ms)
    wake(successor(score))
  end
end
"""

_ENTER: Final = f"""{_COMMON}
if record == 'left' then return end
if not is_queue_intact() then return queue end
local owner_token = field(owner, '^(%d+) ')
if owner_token == false or owner_token and (redis.call('PTTL', owner) < 0 or redis.call('EXISTS', counter) == 0) then
  return owner
end
if not (token and redis.call('ZSCORE', queue, id)) then
  local last, copied = field(counter, '^%d+$'), field(copy, '^typed%-raft (%d+)$')
  if last == false or last and (redis.call('PTTL', counter) >= 0 or tonumber(last) >= 2^53 - 1) then return counter end
  if copied == false then return copy end
  -- A waiter that has renewed too late gets its place back if an earlier contender is still there, because no later
  -- one can have had the lock then.
  token = ARGV[5]
  if token == '0' or tonumber(token) > tonumber(last or 0) or not predecessor(token) then
    redis.call('SET', lease, '', 'PX', ttl)
    local now_us = (redis.call('PEXPIRETIME', lease) - ttl) * 1000  -- TIME would need another permission
    token = string.format('%.0f', math.max(now_us, (last or 0) + 1, (copied or 0) + 1))
    redis.call('SET', counter, token)
    if last and last ~= copied then redis.call('DEL', copy) else redis.call('SET', copy, 'typed-raft ' .. token) end
  end
  record = token .. ' ' .. ARGV[3] .. ' 0 ' .. ARGV[4]
  redis.call('SET', lease, record, 'PX', ttl)
  redis.call('ZADD', queue, token, id)
end
redis.call('DEL', wakes .. id)
local before, left = predecessor(token)
if before then
  local place_ms = math.max(ttl, math.min({PLACE_MS_PER_CONTENDER} * redis.call('ZCARD', queue), {PLACE_MS_MAX}))
  extend(place_ms)
  return {{token, left, place_ms}}
end
promote(id)
extend(ttl)
redis.call('SET', owner, token .. ' ' .. string.match(record, '^%d+ %d+ %d+ (.*)'), 'PX', ttl)
return {{token, -1, ttl}}
"""

JOIN: Final = f"#!lua{_ENTER}"
"""Join the queue, given the value and the token 0. The memory limit applies.

The reply is the token, the predecessor's remaining TTL or -1 for the holder, and the contender's own TTL.
"""

STAY: Final = f"{_ALLOW_OOM}{_ENTER}"
"""Like `JOIN`, for a contender that passes its token to keep its place. It works at the memory limit."""

RENEW: Final = f"""{_ALLOW_OOM}{_COMMON}
if token ~= ARGV[4] or redis.call('TYPE', queue).ok ~= 'zset' or not redis.call('ZSCORE', queue, id) then return 0 end
if is_queue_intact() then extend(ttl) else redis.call('PEXPIRE', lease, ttl) end
if field(owner, '^(%d+) ') == token then redis.call('PEXPIRE', owner, ttl) end
return 1
"""
"""Extend the holder's lease if it still has the given token. The reply is 1 if so, otherwise 0."""

PROCLAIM: Final = f"""#!lua{_COMMON}
if token ~= ARGV[4] then return 0 end
if field(owner, '^(%d+) ') ~= token then return owner end
if tonumber(string.match(record, '^%d+ %d+ (%d+)')) < tonumber(ARGV[5]) then
  redis.call('SET', lease, table.concat({{token, ARGV[3], ARGV[5], ARGV[6]}}, ' '), 'KEEPTTL')
  redis.call('SET', owner, token .. ' ' .. ARGV[6], 'KEEPTTL')
end
return 1
"""
"""Change the holder's value, given its token and a revision that makes a delayed request ineffective."""

LEAVE: Final = f"""{_ALLOW_OOM}{_COMMON}
local is_intact = is_queue_intact()
redis.call('DEL', lease, wakes .. id)
if redis.call('TYPE', queue).ok == 'zset' then redis.call('ZREM', queue, id) end
if ARGV[6] == '0' then wake = function() end end
if ARGV[4] == '1' then redis.pcall('SET', lease, 'left', 'PX', ttl) end
if ARGV[5] == '1' then wake(id, 1000) end
if token and field(owner, '^(%d+) ') == token then redis.call('DEL', owner) end
if token and is_intact then
  local before, after, left = predecessor(token), successor(token)
  wake(after, left)
  if after and not before then promote(after) end
end
return tonumber(field(copy, '^typed%-raft (%d+)$') or 0)
"""
"""Leave the queue and wake the successor. The reply is the argument for `RETIRE`, or 0.

Its three flags add a marker that makes a delayed `JOIN` ineffective, end the contender's own `BLPOP`, and allow waking
anyone. With all of them 0 it only deletes, which works however full the store is.
"""

RETIRE: Final = f"""{_ALLOW_OOM}{READ_STRING}
for index, counter in ipairs(KEYS) do
  local name, token = string.sub(counter, 1, -#':token' - 1), ARGV[index]
  local copy, last = name .. ':last-token', read(counter)
  if last and read(copy) == 'typed-raft ' .. token then
    if last ~= token then
      redis.call('DEL', copy)
    elseif redis.call('EXISTS', name .. ':queue') == 0 then
      redis.call('DEL', counter)
      redis.call('PEXPIREAT', copy, string.format('%.0f', token / 1000 + {COUNTER_KEPT_MS}))
    end
  end
end
"""
"""Delete the given counters if their locks are free and their last tokens are still the arguments."""

WAITERS: Final = f"""#!lua flags=no-writes{READ_STRING}
local found, held = {{}}, read(ARGV[1] .. ':owner')
if redis.call('TYPE', KEYS[1]).ok ~= 'zset' then return found end
for _, id in ipairs(redis.call('ZRANGE', KEYS[1], 0, -1)) do
  local record = redis.call('GET', ARGV[1] .. ':lease:' .. id) or ''
  local token = string.match(record, '^%d+')
  if token and not (type(held) == 'string' and string.match(held, '^%d+') == token) then
    found[#found + 1] = {{token, string.match(record, '^%d+ %d+ %d+ (.*)') or ''}}
  end
end
return found
"""
"""Return the token and value of each waiter, in order. It takes only the queue and the name."""
