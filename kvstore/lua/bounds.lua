-- Script limits on steps, CPU time and memory. A script cannot catch an abort, and its writes are discarded.
local internal = ...

local error, gcinfo, pcall, type = error, gcinfo, pcall, type
local clock, getinfo, sethook, time = os.clock, debug.getinfo, debug.sethook, os.time
local create, resume, wrap = coroutine.create, coroutine.resume, coroutine.wrap
local limit_memory, floor, max, min = internal.limit_memory, math.floor, math.max, math.min

local NO_MEMORY = "not enough memory"
local SELDOM, OFTEN = 1000, 20 -- steps between two checks of the limits
local CHECK_STEPS = 13 -- the steps that a check itself counts as
local NEAR_S = 2 -- more CPU time than the process uses in a second
local ASK_S = 0.1 -- minimum CPU time between two requests for more time
local LARGE_KB = 2000 -- memory growth, in KB, at which garbage is collected before the next script

-- Garbage counts towards the memory limit, so it is collected early and in large steps.
collectgarbage("setpause", 150)
collectgarbage("setstepmul", 1000)

local used, allowed, ends, stopped, every = 0, 0, 0, nil, SELDOM
local second, cpu_s = 0, 0 -- the time of day in whole seconds, and the CPU time, when that was last read
local extends, near_s = false, NEAR_S -- whether `ends` can move; how long before it each check reads the CPU time
local memory_max = 0 -- the limit of the whole interpreter while the script runs, in bytes
local spare = 0 -- the bytes by which the replies to its commands may still raise that limit
local kept = 0 -- memory in use after the last full collection, in KB

function internal.stop(why)
  stopped = stopped or why
  error(stopped, 0)
end

-- Sets the CPU time at which `is_time_over` is called. While much time is left, that needs no precision.
local function plan(left_s, interval_s)
  ends = cpu_s + (extends and min(left_s, interval_s) or left_s)
  near_s = extends and left_s > NEAR_S + interval_s and 0 or NEAR_S
end

local function is_time_over()
  if not extends then
    return true
  end
  local left_s = internal.time_left() or 0
  limit_memory(memory_max)
  extends = left_s > 0
  plan(left_s, ASK_S)
  return not extends
end

local function must_stop(now)
  if now ~= second or cpu_s > ends - near_s then -- reading the CPU time is a system call, and costs up to 500 steps
    second, cpu_s = now, clock()
  end
  return stopped or used >= allowed or (cpu_s > ends and is_time_over())
end

local function abort(hook) -- must be called by that hook itself
  sethook(hook, "", 1) -- a script that catches this error fails again at its next instruction
  local running = getinfo(3, "f").func
  if running ~= internal.run and running ~= internal.finish then -- these two must be able to finish the abort
    internal.stop(used >= allowed and "steps" or "time")
  end
end

local function check_limits()
  used = used + every
  if must_stop(time()) then
    abort(check_limits)
  else
    sethook(check_limits, "", every - CHECK_STEPS) -- restarts the count, which must not depend on the clocks
  end
end

local function check_every(steps, ...) -- changes the interval, beginning with a check; returns the other arguments
  every = steps
  sethook(check_limits, "", 1)
  return ...
end

local function call_with_few_checks(run, ...)
  check_every(SELDOM)
  return run(...)
end

-- `pcall` for a library function whose instructions are all cheap, or call `spend`: it needs no frequent checks.
function internal.library_call(...)
  if every == SELDOM then
    return pcall(...)
  end
  return check_every(OFTEN, pcall(call_with_few_checks, ...))
end

local function watch() -- starts the checks in the running coroutine
  sethook(check_limits, "", every)
end

-- A library's instance has all of its memory at once, and the more it uses, the longer one instruction can take. So it
-- has further checks within each block of `SELDOM` steps. Their number depends on the garbage collector, which a replay
-- does not repeat exactly, so only whole blocks are counted.
if internal.keeps_library then
  local is_cheap, is_relaxed = false, false -- in `library_call`; in a block that began there, and has only one check

  local function interval() -- has no branch, so that its own steps do not depend on the memory
    return floor(max(OFTEN, SELDOM * min(1, 2 * LARGE_KB / gcinfo())))
  end

  function watch()
    is_cheap, is_relaxed = false, false
    local left, steps = SELDOM, interval() -- the steps until the end of the block, and until the next check
    local function check()
      left = left - steps
      if left == 0 then
        used, left, is_relaxed = used + SELDOM, SELDOM, is_cheap
        steps = (is_cheap or gcinfo() <= 2 * LARGE_KB) and SELDOM or interval()
      elseif left < steps then
        steps = left
      end
      if must_stop(time()) then
        abort(check)
      else
        sethook(check, "", steps + 1) -- the return from this function is a step too
      end
    end
    sethook(check, "", steps + 1)
  end

  local function restore(was_cheap, ...)
    is_cheap = was_cheap
    if is_relaxed then
      watch()
    end
    return ...
  end

  function internal.library_call(...)
    local was_cheap = is_cheap
    is_cheap = true
    return restore(was_cheap, pcall(...))
  end
end

-- By whether the CPU time must be read again, a C function from the last reading to the current one. A branch would
-- make the count of instructions depend on the clocks.
local REFRESH = {[true] = clock, [false] = math.abs}

local function spend(steps) -- charges steps for work that runs as a single instruction
  local now = time()
  cpu_s = REFRESH[now ~= second](cpu_s)
  used, second, cpu_s = used + steps, now, REFRESH[cpu_s > ends - near_s](cpu_s)
  if used >= allowed or (cpu_s > ends and is_time_over()) then
    internal.stop(used >= allowed and "steps" or "time")
  end
end
internal.spend = spend

-- After a Python callback: restores the memory limit, charges `steps` besides its own, and aborts if it failed.
-- Only a command has `steps`.
function internal.after_callback(reply, steps)
  if spare > 0 and steps then
    local more = min(spare, #reply * internal.memory_per_byte_read)
    memory_max, spare = memory_max + more, spare - more
  end
  limit_memory(memory_max)
  spend(100 + (steps or 0))
  if reply == nil then
    internal.stop("raised")
  end
end

function internal.begin(full_memory, bytes_max, steps_max, seconds_max, may_extend)
  cpu_s, memory_max, spare = clock(), bytes_max, full_memory and internal.memory_for_reads_max or 0
  used, allowed, extends, stopped = 0, steps_max, may_extend, nil
  plan(seconds_max, internal.long_s)
  limit_memory(memory_max)
  every = full_memory and OFTEN or SELDOM -- with much memory, one instruction can copy much
  watch()
end

local function collect()
  collectgarbage()
  kept = gcinfo()
end
internal.collect = collect

function internal.finish() -- returns the reason for an abort, if any, and the steps used
  sethook()
  if gcinfo() > kept + max(LARGE_KB, internal.keeps_library and kept / 2 or 0) then
    collect()
  end
  return stopped, used
end

local function caught(...) -- passes on the results of a protected call, unless it was aborted
  local fine, problem = ...
  if not fine and problem == NO_MEMORY then
    stopped = stopped or "memory"
  end
  if stopped then
    error(stopped, 0)
  end
  return ...
end
internal.caught = caught

function internal.handling(handle) -- errors of `check_limits` are handled with hooks off: skip the script's handler
  return function(problem)
    return stopped or handle(problem)
  end
end

local function watched(run) -- hooks are per coroutine, so each must install its own
  if type(run) ~= "function" then
    return run
  end
  return function(...)
    watch()
    return run(...)
  end
end

local function passed(fine, ...) -- returns a coroutine's results, or raises its error again
  local problem = ...
  if fine then
    return ...
  elseif problem == NO_MEMORY then
    stopped = stopped or "memory"
  end
  error(stopped or problem, 0)
end

internal.coroutine = {
  create = function(run) return internal.named("create", pcall(create, watched(run))) end,
  resume = function(...) return caught(resume(...)) end,
  running = coroutine.running,
  status = coroutine.status,
  wrap = function(run)
    local continue = internal.named("wrap", pcall(wrap, watched(run)))
    return function(...) return passed(pcall(continue, ...)) end
  end,
  yield = coroutine.yield,
}

internal.deep = 190 -- calls on the stack at an overflow: the limits are 200 calls from C, and 20,000 from Lua

function internal.named(name, fine, ...) -- returns a C function's results or error, as if the script had called it
  if fine then
    return ...
  end
  local problem = ...
  if problem == NO_MEMORY then
    stopped = stopped or "memory"
  end
  if stopped or type(problem) ~= "string" then
    error(stopped or problem, 0)
  end
  if getinfo(internal.deep, "") then
    internal.has_reached_limit = true
  end
  local has_place = string.find(problem, "^[^:\n]*:%d+: ")
  error((string.gsub(problem, "to '%?'", "to '" .. name .. "'")), has_place and 0 or 3)
end
