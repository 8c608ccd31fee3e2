-- The `struct` table: packs values into C structures, with the sizes and byte order of Redis on x86-64.
local internal = ...

local error, pcall, select, tonumber = error, pcall, select, tonumber
local concat, floor, frexp, min = table.concat, math.floor, math.frexp, math.min
local find, match, rep, sub = string.find, string.match, string.rep, string.sub
local binary, check, named, unpack = internal.binary, internal.check, internal.named, internal.unpack

local INTEGER_BYTES_MAX, INT_MAX = 32, 2 ^ 31 - 1
local SIZES = {b = 1, B = 1, h = 2, H = 2, i = 4, I = 4, l = 8, L = 8, T = 8, f = 4, d = 8, x = 1, c = 1, s = 0}
local IS_SIGNED = {b = true, B = false, h = true, H = false, i = true, I = false, l = true, L = false, T = false}
local TAKES_NUMBER = {i = true, I = true, c = true, ["!"] = true}

-- Formats -------------------------------------------------------------------------------------------------------------

local function read_option(format, at) -- returns an option's letter, its number if any, and the offset after it
  local letter = sub(format, at, at)
  local digits = TAKES_NUMBER[letter] and match(format, "^%d+", at + 1) or ""
  local number = tonumber(digits)
  if number and number > INT_MAX then
    error("integral size overflow", 0)
  elseif number and IS_SIGNED[letter] ~= nil and number > INTEGER_BYTES_MAX then
    error("integral size " .. number .. " is larger than limit of " .. INTEGER_BYTES_MAX, 0)
  end
  return letter, number, at + 1 + #digits
end

-- Returns an iterator over a format's fields: their letter, size, alignment, and true if they are little-endian.
local function fields(format, ignores_unknown_letters)
  local at, alignment, is_little_endian = 1, 1, true
  format = match(format, "^%Z*")
  return function()
    while at <= #format do
      local letter, number
      letter, number, at = read_option(format, at)
      if SIZES[letter] then
        local size = number or SIZES[letter]
        return letter, size, letter == "c" and 1 or min(size, alignment), is_little_endian
      elseif letter == "<" or letter == ">" then
        is_little_endian = letter == "<"
      elseif letter == "!" then
        alignment = number or 8
        if frexp(alignment) ~= 0.5 then
          error("alignment " .. alignment .. " is not a power of 2", 0)
        end
      elseif letter ~= " " and not (ignores_unknown_letters and find(letter, "%w")) then
        check.fail(1, "invalid format option '" .. letter .. "'")
      end
    end
  end
end

local function bitwise_and(left, right)
  local result, weight = 0, 1
  while weight <= right do
    result = result + weight * (floor(left / weight) % 2) * (floor(right / weight) % 2)
    weight = weight * 2
  end
  return result
end

local function padding(offset, alignment) -- Redis' formula, which also defines the result for sizes such as 3
  return alignment <= 1 and 0 or bitwise_and(alignment - bitwise_and(offset, alignment - 1), alignment - 1)
end

-- Packing -------------------------------------------------------------------------------------------------------------

local function encode(letter, size, is_little_endian, position, value)
  if letter == "s" then
    return check.string(position, value) .. "\0"
  elseif letter == "c" then
    local text = check.string(position, value)
    if #text < size then
      check.fail(position + 1, "string too short") -- Redis names the next argument
    end
    return size == 0 and text or sub(text, 1, size)
  end
  local encode_number = IS_SIGNED[letter] == nil and binary.encode_float or binary.encode_integer
  return binary.ordered(encode_number(check.number(position, value), size), is_little_endian)
end

local function pack(...)
  local arguments, position, pieces, length = {...}, 1, {}, 0
  for letter, size, alignment, is_little_endian in fields(check.string(1, (...), select("#", ...) == 0)) do
    local bytes = "\0"
    if letter ~= "x" then
      position = position + 1
      bytes = encode(letter, size, is_little_endian, position, arguments[position])
    end
    bytes = rep("\0", padding(length, alignment)) .. bytes
    pieces[#pieces + 1], length = bytes, length + #bytes
  end
  return concat(pieces)
end

-- Unpacking -----------------------------------------------------------------------------------------------------------

local function take(data, offset, size)
  if offset < 0 or size < 0 or offset + size > #data then
    check.fail(2, "data string too short")
  end
  return sub(data, offset + 1, offset + size)
end

local function unpack_fields(...)
  local format, data, start = ...
  format, data = check.string(1, format, select("#", ...) < 1), check.string(2, data, select("#", ...) < 2)
  local values, offset = {}, (start == nil and 1 or check.integer(3, start)) - 1
  if offset == -1 then
    check.fail(3, "offset must be 1 or greater")
  elseif read_option(format, 1) ~= "" then -- Redis checks the offset even if the format has no fields
    take(data, offset, 0)
  end
  for letter, size, alignment, is_little_endian in fields(format) do
    offset = offset + padding(offset, alignment)
    local bytes = take(data, offset, size)
    if letter == "s" then
      size = (find(data, "\0", offset + 1, true) or error("unfinished string in data", 0)) - offset
      values[#values + 1] = take(data, offset, size - 1)
    elseif letter == "c" and size == 0 then -- the previous value is the length, and is replaced by the string
      size = check.integer(1, tonumber(values[#values]) or error("format 'c0' needs a previous size", 0))
      values[#values] = take(data, offset, size)
    elseif letter == "c" then
      values[#values + 1] = bytes
    elseif letter ~= "x" then
      local decode = IS_SIGNED[letter] == nil and binary.decode_float or binary.decode_integer
      values[#values + 1] = decode(binary.ordered(bytes, is_little_endian), IS_SIGNED[letter])
    end
    offset = offset + size
  end
  values[#values + 1] = offset + 1
  return unpack(values)
end

local function total_size(...)
  local length = 0
  for letter, size, alignment in fields(check.string(1, (...), select("#", ...) == 0), true) do
    if letter == "s" or letter == "c" and size == 0 then
      check.fail(1, "option '" .. (letter == "s" and "s" or "c0") .. "' has no fixed size")
    end
    length = length + padding(length, alignment) + size
  end
  return length
end

internal.struct = {
  pack = function(...) return named("pack", pcall(pack, ...)) end,
  unpack = function(...) return named("unpack", pcall(unpack_fields, ...)) end,
  size = function(...) return named("size", pcall(total_size, ...)) end,
}
