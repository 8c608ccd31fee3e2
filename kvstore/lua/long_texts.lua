-- Adapters for searches in long texts. The matcher in Lua takes many steps per character, so C does what it safely can:
-- the whole call if that takes linear time, and otherwise the search for the pattern's head, in bounded windows.
local internal = ...

local error, pcall, select, type, unpack = error, pcall, select, type, unpack
local find, gmatch, gsub, match, sub = string.find, string.gmatch, string.gsub, string.match, string.sub
local concat, floor, min = table.concat, math.floor, math.min
local adapters, check, spend = internal.adapters, internal.check, internal.spend

local LINEAR_MAX = 5e7 -- maximum comparisons of one linear search in C: at worst some tenths of a second
local PATTERN_MAX = 1000 -- as in patterns.lua
local WINDOW_MIN = 256 -- the positions at which a match can begin, in the first window
local WINDOW_MAX = 2 ^ 15
local HEAD_MAX = 64 -- the characters of a pattern that are searched for in a window
local PLAIN_SPEEDUP = 64 -- C compares plain text about this many times faster

-- Whole calls in C ----------------------------------------------------------------------------------------------------

local function is_linear(text, pattern, may_anchor) -- true if C examines each character once per item, and soon ends
  if #pattern > PATTERN_MAX or #text * #pattern > LINEAR_MAX or find(pattern, "%%%d") then
    return false
  end
  local items = gsub(gsub(gsub(pattern, "%%b..", "b*a"), "%%.", "a"), "%[%^?%]?[^%]]*%]", "a")
  items = sub(gsub(items, "[()]", ""), 1, -2) -- a repetition at the end never backtracks
  local _, repetitions = gsub(items, "[%*%+%-]", "")
  return not find(items, "?", 1, true) and repetitions <= (may_anchor and sub(pattern, 1, 1) == "^" and 1 or 0)
end

local function is_quick_to_insert(text, by) -- a reference to an empty capture takes time, but no memory
  return type(by) ~= "string" or #text * select(2, gsub(by, "%%%d", "")) <= LINEAR_MAX
end

local function results(fine, ...) -- passes on the results of C, or its error without a place in this file
  if not fine then
    error((...), 0)
  end
  return ...
end

local function until_end(next_match) -- after its last match, C would search the rest of the text at every call
  local function noted(...)
    if ... == nil then
      next_match = gmatch("", ".")
    end
    return ...
  end
  return function() return noted(next_match()) end
end

-- Windows -------------------------------------------------------------------------------------------------------------

local function head_of(pattern) -- returns the first items that match exactly one character each, and their number
  local place, width = 1, 0
  while width < HEAD_MAX do
    local after = match(pattern, "^%%[^bf%d%z]()", place) or match(pattern, "^[^%%%[%(%)%$%^%z]()", place)
    if not after or find(pattern, "^[%*%+%-%?]", after) then
      break
    end
    place, width = after, width + 1
  end
  return sub(pattern, 1, place - 1), width
end

-- Returns a function that finds the head from a position on. The positions must not decrease.
local function finder(text, head, width, is_plain)
  local window, first, after, size = "", 0, 0, WINDOW_MIN
  return function(at)
    while at + width - 1 <= #text do
      if at >= after then
        spend(size / 10)
        window, first, after = sub(text, at, at + size + width - 2), at, at + size
        size = min(2 * size, WINDOW_MAX)
      end
      local found = find(window, head, at - first + 1, is_plain)
      if found then
        return first + found - 1
      end
      at = after
    end
    return nil
  end
end

-- Like `internal.matcher`, but its function returns the start and the end of the next match. Nil without a head.
local function searcher(text, pattern)
  local head, width = head_of(pattern)
  if width == 0 then
    return nil
  end
  local next_head, matches, captures, capture = finder(text, head, width), internal.matcher(text, pattern)
  return function(at)
    at = next_head(at)
    while at do
      local last = matches(at + width, #head + 1)
      if last then
        return at, last
      end
      at = next_head(at + 1)
    end
    return nil
  end, captures, capture
end

local function find_plain(text, wanted, at)
  local head = sub(wanted, 1, HEAD_MAX * PLAIN_SPEEDUP)
  local next_head = finder(text, head, #head, true)
  at = next_head(at)
  while at and sub(text, at, at + #wanted - 1) ~= wanted do
    spend(#wanted / 100)
    at = next_head(at + 1)
  end
  if at then
    return at, at + #wanted - 1
  end
  return nil
end

-- The adapters. Each takes the function that tries the matcher at every position. -------------------------------------

local function start_of(text, init)
  return internal.beginning(text, init ~= nil and check.integer(3, init))
end

function adapters.find(slow)
  return function(text, pattern, init, plain)
    local at = start_of(text, init)
    plain = plain or not find(match(pattern, "^%Z*"), internal.special)
    if plain and #text * (1 + floor(#pattern / PLAIN_SPEEDUP)) > LINEAR_MAX then
      return find_plain(text, pattern, at)
    elseif plain or is_linear(text, pattern, true) then
      return results(pcall(find, text, pattern, at, plain))
    end
    local next_match, captures = searcher(text, pattern)
    if not next_match then
      return slow(text, pattern, at)
    end
    local first, last = next_match(at)
    if not first then
      return nil
    end
    return first, last - 1, unpack(captures(first, last, false))
  end
end

function adapters.match(slow)
  return function(text, pattern, init)
    local at = start_of(text, init)
    if is_linear(text, pattern, true) then
      return results(pcall(match, text, pattern, at))
    end
    local next_match, captures = searcher(text, pattern)
    if not next_match then
      return slow(text, pattern, at)
    end
    local first, last = next_match(at)
    if not first then
      return nil
    end
    return unpack(captures(first, last, true))
  end
end

function adapters.gmatch(slow)
  return function(text, pattern)
    if is_linear(text, pattern, false) then
      return until_end(gmatch(text, pattern))
    end
    local next_match, captures = searcher(text, pattern)
    if not next_match then
      return slow(text, pattern)
    end
    local at = 1
    return function()
      local first, last = next_match(at)
      at = last or #text + 1
      if first then
        return unpack(captures(first, last, true))
      end
    end
  end
end

function adapters.gsub(slow)
  return function(text, pattern, ...)
    local by, most = ...
    most = most == nil and #text + 1 or check.int(4, most)
    local kind = type(by)
    if is_linear(text, pattern, true) and is_quick_to_insert(text, by)
      or kind ~= "string" and kind ~= "number" and kind ~= "table" and kind ~= "function" then
      return results(pcall(gsub, text, pattern, ...))
    elseif kind == "string" or kind == "number" then
      by = gsub(by, "%%(.?)", {[""] = "%\0"}) -- C reads the zero byte after a final `%`
    end
    local next_match, captures, capture = searcher(text, pattern)
    if not next_match then
      return slow(text, pattern, by, most)
    end
    local made, at, count = {}, 1, 0
    while count < most do
      local first, last = next_match(at)
      if not first then
        break
      end
      made[2 * count + 1] = sub(text, at, first - 1)
      made[2 * count + 2] = internal.replaced(sub(text, first, last - 1), captures, capture, first, last, by)
      at, count = last, count + 1
    end
    made[2 * count + 1] = sub(text, at)
    return concat(made), count
  end
end
