-- The `redis` table: `redis.call`, `redis.pcall` and the helper functions of Redis' scripting API.
local internal = ...

local error, select, tonumber, tostring, type, unpack = error, select, tonumber, tostring, type, unpack
local byte, floor, sub = string.byte, math.floor, string.sub
local after_callback, execute_command = internal.after_callback, internal.execute_command
local failure, value = internal.failure, internal.value
local argument_text = internal.adapted("argument_text", internal.double_text)

local MINUS = byte("-")
local CALL_STEPS = 1000 -- approximate cost of a command, in instructions
local WORDS_MAX = 4000 -- arguments passed to Python at a time: `unpack` returns fewer than 8,000 values

local redis = {
  LOG_DEBUG = 0,
  LOG_VERBOSE = 1,
  LOG_NOTICE = 2,
  LOG_WARNING = 3,
  REPL_NONE = 0,
  REPL_AOF = 1,
  REPL_SLAVE = 2,
  REPL_REPLICA = 2,
  REPL_ALL = 3,
  REDIS_VERSION = internal.version,
  REDIS_VERSION_NUM = 0,
}
for part in string.gmatch(internal.version, "%d+") do
  redis.REDIS_VERSION_NUM = redis.REDIS_VERSION_NUM * 256 + tonumber(part)
end
internal.redis = redis

local function wanted(...) -- returns a command's arguments and their count, or nil and an error message
  local number = select("#", ...)
  if number == 0 then
    return nil, "Please specify at least one argument for this redis lib call"
  end
  local words = {...}
  for at = 1, number do
    local kind = type(words[at])
    if kind == "number" then
      words[at] = argument_text(words[at])
    elseif kind ~= "string" then
      return nil, "Lua redis lib command arguments must be strings or integers"
    end
  end
  return words, number
end

local function call(...) -- returns a command's reply, and true if it is an error
  local words, number = wanted(...)
  if not words then
    return failure(number), true
  end
  local first = 1
  internal.has_reached_limit = nil -- a script that goes on has handled the error
  while number - first >= WORDS_MAX do
    after_callback(internal.add_arguments(unpack(words, first, first + WORDS_MAX - 1)))
    first = first + WORDS_MAX
  end
  local reply = execute_command(internal.resp, unpack(words, first, number))
  after_callback(reply, reply and CALL_STEPS + #reply / 4)
  return (value(reply, 1)), byte(reply) == MINUS
end

function redis.call(...)
  local reply, has_failed = call(...)
  if has_failed then
    error(reply)
  end
  return reply
end

function redis.pcall(...)
  return (call(...))
end

function redis.acl_check_cmd(...)
  local words, problem = wanted(...)
  if not words then
    error(failure(problem))
  end
  local reply, has_failed = call(internal.acl_check, ...)
  if has_failed then
    error(reply)
  end
  return reply == 1
end

function redis.sha1hex(...)
  local text = ...
  if select("#", ...) ~= 1 then
    error(failure("wrong number of arguments"))
  end
  local digest = internal.sha1hex((type(text) == "string" or type(text) == "number") and tostring(text) or "")
  after_callback(digest)
  return digest
end

function redis.error_reply(...)
  local text = ...
  if select("#", ...) ~= 1 or type(text) ~= "string" then
    return failure("wrong number or type of arguments")
  end
  return {err = internal.line(failure(sub(text, 1, 1) == "-" and text or "-" .. text).err)}
end

function redis.status_reply(...)
  local text = ...
  if select("#", ...) ~= 1 or type(text) ~= "string" then
    return failure("wrong number or type of arguments")
  end
  return {ok = text}
end

function redis.setresp(...)
  local protocol = floor(tonumber((...)) or 0)
  if select("#", ...) ~= 1 then
    error(failure("redis.setresp() requires one argument."))
  elseif protocol ~= 2 and protocol ~= 3 then
    error(failure("RESP version must be 2 or 3."))
  end
  internal.resp = protocol
end

-- These only validate their arguments: scripts cannot write to the log, and only their effects are replicated.

function redis.log(...)
  local level = tonumber((...))
  if select("#", ...) < 2 then
    error(failure("redis.log() requires two arguments or more."))
  elseif not level then
    error(failure("First argument must be a number (log level)."))
  elseif level <= -1 or level >= 4 then
    error(failure("Invalid debug level."))
  end
end

function redis.set_repl(...)
  local flags = tonumber((...)) or 0
  if select("#", ...) ~= 1 then
    error(failure("redis.set_repl() requires one argument."))
  elseif flags <= -1 or flags >= 4 then
    error(failure("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE."))
  end
end

function redis.replicate_commands()
  return true
end

function redis.breakpoint()
  return false
end

function redis.debug() end
