-- Interruptible pattern matching. Lua's C matcher can backtrack almost without limit, and cannot be stopped.
-- It is used only where it is known to finish quickly; otherwise this Lua version runs, whose steps are counted.
local internal = ...

local error, pcall, select, tonumber, tostring, type, unpack = error, pcall, select, tonumber, tostring, type, unpack
local find, gmatch, gsub, match, sub = string.find, string.gmatch, string.gsub, string.match, string.sub
local concat, named = table.concat, internal.named

local SHORT = 1e6 -- maximum characters that the C matcher may examine: a few milliseconds
local PATTERN_MAX = 1000 -- maximum pattern length for the C matcher, which recurses for each `?`
local CAPTURES_MAX = 32
local SPECIAL = "[%^%$%*%+%?%.%(%[%%%-]"

local function count_of(text, pattern)
  local _, count = gsub(text, pattern, "")
  return count
end

local function is_short(text, pattern) -- true if the C matcher finishes quickly on any text of this length
  internal.spend(#text / 10)
  if #pattern > PATTERN_MAX then
    return false
  end
  local items = gsub(gsub(gsub(pattern, "%%b..", "b*a"), "%%.", "a"), "%[%^?%]?[^%]]*%]", "a")
  items = gsub(items, "[()]", "")
  local length = #text + 1
  local ways = length ^ count_of(sub(items, 1, -2), "[%*%+%-]") * 2 ^ count_of(items, "%?")
  return ways * (sub(pattern, 1, 1) == "^" and 1 or length) * #pattern <= SHORT
end

-- The matcher, ported from C ------------------------------------------------------------------------------------------

local function item_end(pattern, at) -- returns the end of the single-character pattern item at `at`
  local first = sub(pattern, at, at)
  if first == "%" then
    if at == #pattern then
      error("malformed pattern (ends with '%')", 0)
    end
    return at + 2
  elseif first ~= "[" then
    return at + 1
  end
  at = at + (sub(pattern, at + 1, at + 1) == "^" and 2 or 1)
  repeat
    if at > #pattern then
      error("malformed pattern (missing ']')", 0)
    end
    at = at + (sub(pattern, at, at) == "%" and at < #pattern and 2 or 1)
  until sub(pattern, at, at) == "]"
  return at + 1
end

local function matcher(text, pattern) -- builds a matcher for one text and pattern
  pattern = match(pattern, "^%Z*")
  local starts, lengths, level = {}, {}, 0 -- captures; a length is "open" if unclosed, or "place" for a position
  local fits = {} -- cache of the characters that each pattern item matches
  local from

  local function single(at, item)
    if at > #text then
      return false
    end
    local letter = sub(text, at, at)
    if #item == 1 and item ~= "." then
      return letter == item
    end
    local known = fits[item] or {}
    fits[item] = known
    if known[letter] == nil then
      known[letter] = find(letter, "^" .. item .. "$") ~= nil
    end
    return known[letter]
  end

  local function balanced(at, open, close)
    if sub(text, at, at) ~= open then
      return nil
    end
    local depth = 1
    for next_one = at + 1, #text do
      local letter = sub(text, next_one, next_one)
      if letter == close then
        depth = depth - 1
        if depth == 0 then
          return next_one + 1
        end
      elseif letter == open then
        depth = depth + 1
      end
    end
    return nil
  end

  local function captured(at, after, length)
    if level == CAPTURES_MAX then
      error("too many captures", 0)
    end
    level = level + 1
    starts[level], lengths[level] = at, length
    local last = from(at, after)
    if not last then
      level = level - 1
    end
    return last
  end

  local function closed(at, after)
    local open = level
    while open > 0 and lengths[open] ~= "open" do
      open = open - 1
    end
    if open == 0 then
      error("invalid pattern capture", 0)
    end
    lengths[open] = at - starts[open]
    local last = from(at, after)
    if not last then
      lengths[open] = "open"
    end
    return last
  end

  local function repeated(at, item, after, least) -- greedy repetition
    local most = at
    while single(most, item) do
      most = most + 1
    end
    for last = most, at + least, -1 do
      local found = from(last, after)
      if found then
        return found
      end
    end
    return nil
  end

  local function escaped(at, place) -- handles a `%` escape; true if it is an ordinary character class
    local letter = sub(pattern, place + 1, place + 1)
    if letter == "b" then
      if place + 3 > #pattern then
        error("unbalanced pattern", 0)
      end
      at = balanced(at, sub(pattern, place + 2, place + 2), sub(pattern, place + 3, place + 3))
      return at, place + 4
    elseif letter == "f" then
      place = place + 2
      if sub(pattern, place, place) ~= "[" then
        error("missing '[' after '%f' in pattern", 0)
      end
      local after = item_end(pattern, place)
      local set = "^" .. sub(pattern, place, after - 1)
      local before, here = at == 1 and "\0" or sub(text, at - 1, at - 1), at > #text and "\0" or sub(text, at, at)
      return not find(before, set) and find(here, set) and at or nil, after
    elseif find(letter, "%d") then
      local number = tonumber(letter)
      if number < 1 or number > level or lengths[number] == "open" then
        error("invalid capture index", 0)
      end
      if lengths[number] == "place" then
        return nil
      end
      local same = sub(text, starts[number], starts[number] + lengths[number] - 1)
      return sub(text, at, at + #same - 1) == same and at + #same or nil, place + 2
    end
    return true
  end

  function from(at, place)
    while place <= #pattern do
      local letter = sub(pattern, place, place)
      if letter == "(" then
        if sub(pattern, place + 1, place + 1) == ")" then
          return captured(at, place + 2, "place")
        end
        return captured(at, place + 1, "open")
      elseif letter == ")" then
        return closed(at, place + 1)
      elseif letter == "$" and place == #pattern then
        return at == #text + 1 and at or nil
      end
      local reached, after = true, nil
      if letter == "%" then
        reached, after = escaped(at, place)
      end
      if reached == true then
        after = item_end(pattern, place)
        local item, how = sub(pattern, place, after - 1), sub(pattern, after, after)
        if how == "*" or how == "+" then
          return repeated(at, item, after + 1, how == "+" and 1 or 0)
        elseif how == "-" then
          local last = from(at, after + 1)
          while not last and single(at, item) do
            at = at + 1
            last = from(at, after + 1)
          end
          return last
        elseif how == "?" then
          local last = single(at, item) and from(at + 1, after + 1)
          if last then
            return last
          end
          reached, after = at, after + 1
        else
          reached = single(at, item) and at + 1
        end
      end
      if not reached then
        return nil
      end
      at, place = reached, after
    end
    return at
  end

  local function capture(number, first, last)
    if number > level then
      if number ~= 1 then
        error("invalid capture index", 0)
      end
      return sub(text, first, last - 1)
    elseif lengths[number] == "open" then
      error("unfinished capture", 0)
    end
    return lengths[number] == "place" and starts[number]
      or sub(text, starts[number], starts[number] + lengths[number] - 1)
  end

  local function captures(first, last, is_whole) -- all captures; if none and `is_whole`, the whole match
    local found = {}
    for number = 1, level == 0 and is_whole and 1 or level do
      found[number] = capture(number, first, last)
    end
    return found
  end

  return function(at, place)
    level = 0
    return from(at, place)
  end, captures, capture
end

-- The string functions that scripts see -------------------------------------------------------------------------------

local function beginning(text, init)
  init = tonumber(init) or 1
  return math.min(math.max(init < 0 and #text + init + 1 or init, 1), #text + 1)
end

local function search(text, pattern, init, is_find)
  local matches, captures = matcher(text, pattern)
  local is_anchored = sub(pattern, 1, 1) == "^"
  for at = beginning(text, init), #text + 1 do
    local last = matches(at, is_anchored and 2 or 1)
    if last then
      local found = captures(at, last, not is_find)
      if is_find then
        return at, last - 1, unpack(found)
      end
      return unpack(found)
    elseif is_anchored then
      break
    end
  end
  return nil
end

local function find_plain(text, wanted, init)
  for at = beginning(text, init), #text - #wanted + 1 do
    internal.spend(#wanted / 100)
    if sub(text, at, at + #wanted - 1) == wanted then
      return at, at + #wanted - 1
    end
  end
  return nil
end

local function each(text, pattern)
  local matches, captures = matcher(text, pattern)
  local at = 1
  return function()
    while at <= #text + 1 do
      local first, last = at, matches(at, 1)
      at = last and last > first and last or first + 1
      if last then
        return unpack(captures(first, last, true))
      end
    end
    return nil
  end
end

local function replaced(whole, captures, capture, first, last, by)
  local new
  if type(by) == "table" then
    new = by[capture(1, first, last)]
  elseif type(by) == "function" then
    new = by(unpack(captures(first, last, true)))
  else
    return (gsub(by, "%%(.?)", function(letter)
      if letter == "0" then
        return whole
      end
      return find(letter, "%d") and tostring(capture(tonumber(letter), first, last)) or letter
    end))
  end
  if not new then
    return whole
  elseif type(new) ~= "string" and type(new) ~= "number" then
    error("invalid replacement value (a " .. type(new) .. ")", 0)
  end
  return new
end

local function replace(text, pattern, by, most)
  local matches, captures, capture = matcher(text, pattern)
  local is_anchored = sub(pattern, 1, 1) == "^"
  local made, at, count = {}, 1, 0
  most = tonumber(most) or #text + 1
  while count < most do
    local last = matches(at, is_anchored and 2 or 1)
    if last then
      count = count + 1
      made[#made + 1] = replaced(sub(text, at, last - 1), captures, capture, at, last, by)
    end
    if last and last > at then
      at = last
    elseif at <= #text then
      made[#made + 1] = sub(text, at, at)
      at = at + 1
    else
      break
    end
    if is_anchored then
      break
    end
  end
  return concat(made) .. sub(text, at), count
end

local function text_of(given)
  return type(given) == "number" and tostring(given) or given
end

local function guarded(name, of_c, of_ours) -- non-string arguments go to C, for its error messages
  return function(...)
    local text, pattern = text_of((...)), text_of((select(2, ...)))
    if type(text) ~= "string" or type(pattern) ~= "string" or is_short(text, pattern) then
      return named(name, pcall(of_c, ...))
    end
    return named(name, pcall(of_ours, text, pattern, select(3, ...)))
  end
end

local slow = {
  find = function(text, pattern, init, plain)
    if plain or not find(match(pattern, "^%Z*"), SPECIAL) then
      return find_plain(text, pattern, init)
    end
    return search(text, pattern, init, true)
  end,
  match = function(text, pattern, init)
    return search(text, pattern, init, false)
  end,
  gmatch = each,
  gsub = function(text, pattern, by, most)
    local kind = type(by)
    if kind ~= "string" and kind ~= "number" and kind ~= "table" and kind ~= "function" then
      return gsub("", "", by) -- raises the C function's error message
    end
    return replace(text, pattern, text_of(by), most)
  end,
}
for name, run in next, slow do
  slow[name] = internal.adapted(name, run)
end
internal.slow_patterns, internal.special = slow, SPECIAL
internal.beginning, internal.matcher, internal.replaced = beginning, matcher, replaced -- for long_texts.lua
internal.patterns = {
  find = guarded("find", find, slow.find),
  match = guarded("match", match, slow.match),
  gmatch = guarded("gmatch", gmatch, slow.gmatch),
  gfind = guarded("gfind", gmatch, slow.gmatch),
  gsub = guarded("gsub", gsub, slow.gsub),
}
