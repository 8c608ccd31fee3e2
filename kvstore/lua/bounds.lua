-- What ends a script that takes too much: it cannot catch that, and nothing of it is kept.
local house = ...

local error, gcinfo, pcall, type = error, gcinfo, pcall, type
local clock, getinfo, sethook = os.clock, debug.getinfo, debug.sethook
local create, resume, wrap = coroutine.create, coroutine.resume, coroutine.wrap

local NO_MEMORY = "not enough memory"
local SELDOM, OFTEN = 1000, 20 -- instructions between two looks at what is left
local LARGE_KB = 2000 -- so much garbage is not left to the next script

-- Memory has a bound that garbage counts for, too: so it is collected soon, and in few steps.
collectgarbage("setpause", 150)
collectgarbage("setstepmul", 1000)

local left, ends, stopped, every = 0, 0, nil, SELDOM
local kept = 0 -- what was there when garbage was collected last

function house.stop(why)
  stopped = stopped or why
  error(stopped, 0)
end

local function look()
  left = left - every
  if stopped or left <= 0 or clock() > ends then
    sethook(look, "", 1) -- whoever catches this gets no further
    local running = getinfo(2, "f").func
    if running ~= house.run and running ~= house.finish then -- these are there to end it
      house.stop("steps")
    end
  end
end

function house.spend(steps) -- for what is done in one instruction, and takes as long as so many
  left = left - steps
  if left <= 0 or clock() > ends then
    house.stop("steps")
  end
end

function house.go_on(answer) -- behind a function of Python, which has lifted the bound, and may have failed
  house.bound()
  house.spend(100)
  if answer == nil then
    house.stop("raised")
  end
end

function house.begin(is_roomy, seconds_max) -- with much memory, a single instruction may copy much, too
  left, ends, stopped = house.steps_max, clock() + seconds_max, nil
  every = is_roomy and OFTEN or SELDOM
  sethook(look, "", every)
end

function house.finish() -- why it was ended, if it was, and how many steps it has taken
  sethook()
  if gcinfo() > kept + LARGE_KB then
    collectgarbage()
    kept = gcinfo()
  end
  return stopped, house.steps_max - left
end

local function caught(fine, problem, ...) -- what a script may go on with
  if not fine and problem == NO_MEMORY then
    stopped = stopped or "memory"
  end
  if stopped then
    error(stopped, 0)
  end
  return fine, problem, ...
end
house.caught = caught

function house.handling(handle) -- what is raised by `look` is handled without hooks, and so must not be by a script
  return function(problem)
    return stopped or handle(problem)
  end
end

local function watched(run) -- each coroutine has a hook of its own
  if type(run) ~= "function" then
    return run
  end
  return function(...)
    sethook(look, "", every)
    return run(...)
  end
end

local function passed(fine, problem, ...) -- what comes out of a coroutine, or its error
  if fine then
    return problem, ...
  elseif type(problem) == "string" and string.find(problem, NO_MEMORY, 1, true) then
    stopped = stopped or "memory"
  end
  error(stopped or problem, 0)
end

house.coroutine = {
  create = function(run) return house.named("create", pcall(create, watched(run))) end,
  resume = function(...) return caught(resume(...)) end,
  running = coroutine.running,
  status = coroutine.status,
  wrap = function(run)
    local go_on = house.named("wrap", pcall(wrap, watched(run)))
    return function(...) return passed(pcall(go_on, ...)) end
  end,
  yield = coroutine.yield,
}

function house.named(name, fine, ...) -- what a function of C gives, or its error, as if a script had called it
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
  local has_place = string.find(problem, "^[^:\n]*:%d+: ")
  error((string.gsub(problem, "to '%?'", "to '" .. name .. "'")), has_place and 0 or 3)
end
