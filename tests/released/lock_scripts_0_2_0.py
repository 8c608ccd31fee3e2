"""The scripts of `Lock` in release 0.2.0, unchanged. Its clients must keep excluding those of later releases."""

from typing import Final

_COMMON: Final = """
local queue, name, id, ttl = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3])
local lease, wake, owner = name .. ':lease:' .. id, name .. ':wake:' .. id, name .. ':owner'
local token = redis.call('GET', lease)

local function extend()
  redis.call('PEXPIRE', lease, ttl)
  if redis.call('PTTL', queue) < ttl then redis.call('PEXPIRE', queue, ttl) end
end

-- Return the ID and remaining TTL of the nearest contender before or after `score`, and remove expired ones.
local function neighbour(command, score, limit)
  while true do
    local other = redis.call(command, queue, '(' .. score, limit, 'LIMIT', 0, 1)[1]
    if not other then return end
    local left = redis.call('PTTL', name .. ':lease:' .. other)
    if left >= 0 then return other, left end
    redis.call('ZREM', queue, other)
  end
end
"""

ENTER: Final = f"""{_COMMON}
if token == 'left' then return end
if not token then
  redis.call('INCR', name .. ':token')
  token = redis.call('GET', name .. ':token')
  redis.call('SET', lease, token)
  redis.call('ZADD', queue, token, id)
end
extend()
redis.call('DEL', wake)
local before, left = neighbour('ZREVRANGEBYSCORE', token, '-inf')
if before then return {{token, left}} end
redis.call('SET', owner, token .. ' ' .. ARGV[4], 'PX', ttl)
return {{token, -1}}
"""
"""Join the queue or keep the place in it. The reply is the token, and the predecessor's TTL or -1 for the holder."""

RENEW: Final = f"""{_COMMON}
if token ~= ARGV[4] then return 0 end
extend()
redis.call('PEXPIRE', owner, ttl)
return 1
"""
"""Extend the holder's lease if it still has the given token. The reply is 1 if so, otherwise 0."""

LEAVE: Final = f"""{_COMMON}
redis.call('DEL', lease, wake)
redis.call('ZREM', queue, id)
if ARGV[4] == '1' then redis.call('SET', lease, 'left', 'PX', ttl) end
if not token or token == 'left' then return end
if string.match(redis.call('GET', owner) or '', '^%d+') == token then redis.call('DEL', owner) end
local after, left = neighbour('ZRANGEBYSCORE', token, '+inf')
if after then
  redis.call('RPUSH', name .. ':wake:' .. after, 1)
  redis.call('PEXPIRE', name .. ':wake:' .. after, left + 1)
end
"""
"""Leave the queue and wake the successor. With the argument 1, a marker makes a delayed `ENTER` ineffective."""
