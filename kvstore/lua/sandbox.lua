-- What scripts see, and how one is run: an environment that they cannot change, so none leaves anything behind.
local house = ...

local error, next, pairs, pcall, rawget, rawset, select, type, xpcall =
  error, next, pairs, pcall, rawget, rawset, select, type, xpcall
local getmetatable, setfenv, setmetatable, tonumber, tostring = getmetatable, setfenv, setmetatable, tonumber, tostring
local loadstring, unpack = house.loadstring, house.unpack
local floor, getinfo, named = math.floor, debug.getinfo, house.named

local READ_ONLY = "Attempt to modify a readonly table"
local NAME = "@user_script"
local KNOWN_MAX, KNOWN_BYTES_MAX = 1000, 4e6 -- scripts that are kept compiled, and their texts

-- Tables that are only read -------------------------------------------------------------------------------------------

local behind = house.behind

local function refuse()
  error(READ_ONLY, 2)
end

local function protected(table)
  local shown = setmetatable({}, {__index = table, __newindex = refuse, __metatable = false})
  behind[shown] = table
  return shown
end

local function clean() -- functions of C write past a metatable
  for shown in next, behind do
    for key in next, shown do
      rawset(shown, key, nil)
    end
  end
end

local function missing(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end

local globals = setmetatable({}, {__index = missing})
local environment = protected(globals)

-- Functions that differ from those of Lua -----------------------------------------------------------------------------

local function next_(...)
  local table = behind[(...)]
  if table then
    return next(table, (select(2, ...)))
  end
  return named("next", pcall(next, ...))
end

local function pairs_(...)
  local table = ...
  if behind[table] then
    return next_, table, nil
  end
  return named("pairs", pcall(pairs, ...))
end

local function message(fine, problem, ...) -- errors of commands are tables, which scripts expect as text
  if not fine and type(problem) == "table" then
    local text = problem.err
    if type(text) == "string" or type(text) == "number" then
      return fine, text
    end
  end
  return fine, problem, ...
end

local function load_text(text, name)
  local chunk, problem = loadstring(text, name)
  house.spend(#tostring(text))
  if chunk then
    return setfenv(chunk, environment)
  elseif problem == "not enough memory" then
    house.stop("memory")
  end
  return nil, problem
end

local functions = {
  next = next_,
  pairs = pairs_,
  unpack = unpack,
  pcall = function(...)
    return message(house.caught(pcall(...)))
  end,
  xpcall = function(...)
    local run, handle = ...
    if type(handle) ~= "function" then
      return house.caught(named("xpcall", pcall(xpcall, ...)))
    end
    return house.caught(xpcall(run, house.handling(handle)))
  end,
  rawget = function(...)
    local table = behind[(...)]
    if table then
      return rawget(table, (select(2, ...)))
    end
    return named("rawget", pcall(rawget, ...))
  end,
  rawset = function(...)
    if behind[(...)] then
      error({err = "ERR " .. READ_ONLY})
    end
    return named("rawset", pcall(rawset, ...))
  end,
  setmetatable = function(...)
    if behind[(...)] then
      error({err = "ERR " .. READ_ONLY})
    end
    return named("setmetatable", pcall(setmetatable, ...))
  end,
  collectgarbage = function(option)
    return option == "count" and gcinfo() or 0
  end,
  loadstring = function(...)
    return named("loadstring", pcall(load_text, ...))
  end,
  load = function(read, name)
    local text = ""
    for part in read do
      if part == "" then
        break
      end
      text = text .. part
    end
    return load_text(text, name or "=(load)")
  end,
}

-- Random numbers that depend on the script's entry alone (Park and Miller's generator).
local drawn = 1

local function random(low, high, ...)
  drawn = drawn * 16807 % 2147483647
  local share = (drawn - 1) / 2147483646
  if low == nil then
    return share
  elseif high == nil then
    low, high = 1, low
    if high < 1 then
      error("bad argument #1 to '?' (interval is empty)", 0)
    end
  elseif low > high then
    error("bad argument #2 to '?' (interval is empty)", 0)
  elseif ... then
    error("wrong number of arguments", 0)
  end
  low, high = floor(low), floor(high)
  return low + floor(share * (high - low + 1))
end

local function seed(number)
  drawn = floor(number) % 2147483646 + 1
  for _ = 1, 3 do -- seeds that are close to one another begin alike
    random()
  end
end

-- The environment -----------------------------------------------------------------------------------------------------

local function copy(table, changes)
  local made = {}
  for name, each in next, table do
    made[name] = each
  end
  for name, each in next, changes or {} do
    made[name] = each
  end
  return made
end

for _, name in next, {"assert", "error", "gcinfo", "getmetatable", "ipairs", "rawequal", "select", "tonumber",
                      "tostring", "type", "_VERSION"} do
  globals[name] = _G[name]
end
for name, each in next, functions do
  globals[name] = each
end
globals._G = environment
globals.coroutine = protected(house.coroutine)
globals.redis = protected(house.redis)
globals.cjson = protected(house.json)

local bits = {}
local one, two, any = {1, 1}, {2, 2}, {1, math.huge}  -- so many numbers at least, and at most: what follows is ignored
for name, taken in next, {tobit = one, bnot = one, bswap = one, band = any, bor = any, bxor = any, tohex = {1, 2},
                          lshift = two, rshift = two, arshift = two, rol = two, ror = two} do
  local function work_out(...)
    local numbers, given = {}, select("#", ...)
    for at = 1, math.max(taken[1], math.min(taken[2], given)) do
      local each = select(at, ...)
      numbers[at] = tonumber(each)
      if not numbers[at] then
        local got = given < at and "no value" or type(each)
        error("bad argument #" .. at .. " to '?' (number expected, got " .. got .. ")", 0)
      end
    end
    local found = house.bits(name, unpack(numbers))
    house.go_on(found)
    return found
  end
  bits[name] = function(...) return named(name, pcall(work_out, ...)) end
end
globals.bit = protected(bits)
globals.table = protected(copy(table))
globals.math = protected(copy(math, {
  random = function(...) return named("random", pcall(random, ...)) end,
  randomseed = function(...) return named("randomseed", pcall(seed, ...)) end,
}))
local strings = copy(string, house.patterns)
globals.string = protected(strings)
local texts = getmetatable("")
texts.__index = strings
texts.__metatable = protected({__index = globals.string})

-- What is not there is refused by its name.
for _, name in next, {"cmsgpack", "struct"} do
  globals[name] = protected(setmetatable({}, {__index = function()
    error("'" .. name .. "' is not there", 2)
  end}))
end

for _, name in next, {"debug", "dofile", "io", "loadfile", "module", "newproxy", "os", "package", "print", "python",
                      "require"} do
  _G[name] = nil
end

-- Running -------------------------------------------------------------------------------------------------------------

local known, number_known, bytes_known = {}, 0, 0

function house.compile(digest, text) -- what is wrong with a script, if anything is
  if known[digest] then
    return nil
  end
  local chunk, problem = loadstring(text, NAME)
  if not chunk then
    return problem
  elseif number_known == KNOWN_MAX or bytes_known > KNOWN_BYTES_MAX then
    known, number_known, bytes_known = {}, 0, 0
  end
  known[digest] = setfenv(chunk, environment)
  number_known, bytes_known = number_known + 1, bytes_known + #text
  return nil
end

local running -- the digest of the script that is run

local function explained(problem) -- an error as text, with the place where the script has caused it
  local text = type(problem) == "table" and rawget(problem, "err") or problem
  if type(problem) ~= "table" then
    text = "ERR " .. tostring(problem)
  end
  local level = 2
  local place = getinfo(level, "Sl")
  while place and (place.what == "C" or place.source == house.source or place.source == "=(tail call)") do
    level = level + 1
    place = getinfo(level, "Sl")
  end
  local where = place and " script: " .. running .. ", on " .. place.source .. ":" .. place.currentline .. "." or ""
  return {err = (type(text) == "table" and "ERR an error without a text" or text) .. where}
end

local function refusal(problem) -- an answer, where something is wrong with what a script returns
  return "-" .. house.line(type(problem) == "table" and problem.err or "ERR " .. problem) .. "\r\n"
end

function house.reset() -- removes all that a script has left in the shared environment
  globals.KEYS, globals.ARGV = nil, nil
  clean()
end

-- What a script answers, if it was not ended; why it was; and how many steps it took. Nothing of the script's own is
-- called here but within `xpcall` and `pcall`.
function house.run(digest, keys, arguments, protocol, chance, is_roomy, seconds_max)
  globals.KEYS, globals.ARGV = keys, arguments
  house.resp, running = 2, digest
  seed(chance)
  house.bound()
  house.begin(is_roomy, seconds_max)
  local fine, given = xpcall(known[digest], explained)
  if not fine then
    house.unbound()
    pcall(house.caught, fine, given)
    given = type(given) == "table" and given or {err = "ERR " .. tostring(given)}
  end
  local whole, answer = pcall(house.answer, given, protocol, house.resp)
  if not whole then
    pcall(house.caught, whole, answer)
  end
  local stopped, steps = house.finish()
  house.unbound()
  if not whole then
    answer = refusal(answer)
  end
  house.reset()
  return answer, stopped, steps
end
