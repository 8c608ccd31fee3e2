-- The `cmsgpack` table: MessagePack as in Redis, which has neither binary nor extension types.
local internal = ...

local error, next, select, type = error, next, select, type
local byte, char, concat, floor, sub = string.byte, string.char, table.concat, math.floor, string.sub
local check, contents_of, named, unpack = internal.check, internal.contents_of, internal.named, internal.unpack
local library_call = internal.library_call
local encode_integer, decode_integer = internal.binary.encode_integer, internal.binary.decode_integer
local encode_float, decode_float = internal.binary.encode_float, internal.binary.decode_float

local NESTED_MAX = 16 -- deeper tables are encoded as nil, which also ends cycles
local NIL, FALSE, TRUE, FLOAT, DOUBLE = 0xC0, 0xC2, 0xC3, 0xCA, 0xCB
local SHORT_MAP, SHORT_ARRAY, SHORT_STRING, SMALL_NEGATIVE = 0x80, 0x90, 0xA0, 0xE0 -- the low bits hold a number

-- The type bytes that a number or length follows, by its size in bytes.
local UNSIGNED = {[1] = 0xCC, [2] = 0xCD, [4] = 0xCE, [8] = 0xCF}
local SIGNED = {[1] = 0xD0, [2] = 0xD1, [4] = 0xD2, [8] = 0xD3}
local STRING = {[1] = 0xD9, [2] = 0xDA, [4] = 0xDB}
local ARRAY = {[2] = 0xDC, [4] = 0xDD}
local MAP = {[2] = 0xDE, [4] = 0xDF}

-- Encoding ------------------------------------------------------------------------------------------------------------

local BYTES = {} -- the strings of one byte, by its value
for code = 0, 255 do
  BYTES[code] = char(code)
end

local function tagged(types, number) -- the shortest of `types` that holds the number, followed by the number
  local magnitude = number < 0 and -2 * number - 1 or number
  if magnitude < 2 ^ 8 and types[1] then
    return char(types[1], number % 256)
  elseif magnitude < 2 ^ 16 then
    return char(types[2], floor(number / 256) % 256, number % 256)
  end
  local size = magnitude < 2 ^ 32 and 4 or 8
  return char(types[size]) .. encode_integer(number, size)
end

local function encode_number(number)
  if number % 1 == 0 and number >= -2 ^ 63 and number < 2 ^ 63 then
    if number >= -32 and number < 128 then
      return BYTES[number % 256]
    end
    return tagged(number < 0 and SIGNED or UNSIGNED, number)
  end
  local single = encode_float(number, 4)
  return decode_float(single) == number and BYTES[FLOAT] .. single or BYTES[DOUBLE] .. encode_float(number, 8)
end

local function measure(given) -- returns the number of entries, and true if their keys are 1 to that number
  local count, last, has_only_indexes = 0, 0, true
  for key in next, given do
    count = count + 1
    if has_only_indexes and key ~= count and (type(key) ~= "number" or key < 1 or floor(key) ~= key) then
      has_only_indexes = false
    elseif has_only_indexes and key > last then
      last = key
    end
  end
  return count, has_only_indexes and last == count
end

local write -- each writer appends to `pieces` after the index `last`, and returns the new last index

local function write_table(pieces, last, given, depth)
  local count, is_array = measure(given)
  last = last + 1
  if is_array then
    pieces[last] = count < 16 and BYTES[SHORT_ARRAY + count] or tagged(ARRAY, count)
    for at = 1, count do
      last = write(pieces, last, given[at], depth)
    end
  else
    pieces[last] = count < 16 and BYTES[SHORT_MAP + count] or tagged(MAP, count)
    for key, each in next, given do
      last = write(pieces, write(pieces, last, key, depth), each, depth)
    end
  end
  return last
end

function write(pieces, last, given, depth)
  local kind = type(given)
  if kind == "string" then
    pieces[last + 1] = #given < 32 and BYTES[SHORT_STRING + #given] or tagged(STRING, #given)
    pieces[last + 2] = given
    return last + 2
  elseif kind == "number" then
    pieces[last + 1] = encode_number(given)
  elseif kind == "boolean" then
    pieces[last + 1] = BYTES[given and TRUE or FALSE]
  elseif kind == "table" and depth < NESTED_MAX then
    return write_table(pieces, last, contents_of[given] or given, depth + 1)
  else
    pieces[last + 1] = BYTES[NIL]
  end
  return last + 1
end

local function pack(...)
  local values, count, pieces, last = {...}, select("#", ...), {}, 0
  if count == 0 then
    check.fail(0, "MessagePack pack needs input.")
  end
  for at = 1, count do
    last = write(pieces, last, values[at], 0)
  end
  return concat(pieces)
end

-- Decoding. Each reader returns a value and the offset after it. ------------------------------------------------------

local function read_bytes(text, at, size)
  if at + size - 1 > #text then
    error("Missing bytes in input.", 0)
  end
  return sub(text, at, at + size - 1), at + size
end

local function read_unsigned(text, at, size) -- of 1, 2 or 4 bytes
  if at + size - 1 > #text then
    error("Missing bytes in input.", 0)
  end
  local a, b, c, d = byte(text, at, at + size - 1)
  return d and ((a * 256 + b) * 256 + c) * 256 + d or b and a * 256 + b or a, at + size
end

local read

local function read_array(text, at, count)
  local made = {}
  for index = 1, count do
    made[index], at = read(text, at)
  end
  return made, at
end

local function read_map(text, at, count)
  local made, key, value = {}, nil, nil
  for _ = 1, count do
    key, at = read(text, at)
    value, at = read(text, at)
    if key == nil or key ~= key then
      error("table index is " .. (key and "NaN" or "nil"), 0)
    end
    made[key] = value
  end
  return made, at
end

local READERS = { -- by type byte
  [NIL] = function(_, at) return nil, at end,
  [FALSE] = function(_, at) return false, at end,
  [TRUE] = function(_, at) return true, at end,
}
for size, code in next, {[4] = FLOAT, [8] = DOUBLE} do
  READERS[code] = function(text, at) return decode_float((read_bytes(text, at, size))), at + size end
end
for _, types in next, {UNSIGNED, SIGNED} do
  for size, code in next, types do
    local is_signed = types == SIGNED or size == 8 -- as in Redis, numbers from 2^63 on become negative
    READERS[code] = is_signed
      and function(text, at) return decode_integer(read_bytes(text, at, size), true), at + size end
      or function(text, at) return read_unsigned(text, at, size) end
  end
end
for types, read_content in next, {[STRING] = read_bytes, [ARRAY] = read_array, [MAP] = read_map} do
  for size, code in next, types do
    READERS[code] = function(text, at)
      return read_content(text, at + size, (read_unsigned(text, at, size)))
    end
  end
end

function read(text, at)
  local code = byte(text, at) or error("Missing bytes in input.", 0)
  if code < SHORT_MAP then
    return code, at + 1
  elseif code < SHORT_ARRAY then
    return read_map(text, at + 1, code - SHORT_MAP)
  elseif code < SHORT_STRING then
    return read_array(text, at + 1, code - SHORT_ARRAY)
  elseif code < NIL then
    return read_bytes(text, at + 1, code - SHORT_STRING)
  elseif code >= SMALL_NEGATIVE then
    return code - 256, at + 1
  end
  return (READERS[code] or error("Bad data format in input.", 0))(text, at + 1)
end

-- Returns up to `limit` values from `offset` on, preceded by the next offset (-1 at the end). If both numbers are 0,
-- it returns all values and no offset.
local function read_values(limit, offset, ...)
  local text = check.string(1, (...), select("#", ...) == 0)
  if offset < 0 or limit < 0 then -- Redis reports the length as the limit
    error("Invalid request to unpack with offset of " .. offset .. " and limit of " .. #text .. ".", 0)
  elseif offset > #text then
    error("Start offset " .. offset .. " greater than input length " .. #text .. ".", 0)
  end
  local values, count, at, reads_all = {}, 0, offset + 1, limit == 0 and offset == 0
  while at <= #text and (reads_all or count < limit) do
    count = count + 1
    values[count], at = read(text, at)
  end
  values[0] = at > #text and -1 or at - 1
  return unpack(values, reads_all and 1 or 0, count)
end

local function unpack_one(...)
  local _, offset = ...
  return read_values(1, offset == nil and 0 or check.integer(2, offset), ...)
end

local function unpack_limit(...)
  local _, limit, offset = ...
  limit = check.integer(2, limit, select("#", ...) < 2)
  return read_values(limit, offset == nil and 0 or check.integer(3, offset), ...)
end

internal.msgpack = {
  _NAME = "cmsgpack",
  _VERSION = "lua-cmsgpack 0.4.0",
  pack = function(...) return named("pack", library_call(pack, ...)) end,
  unpack = function(...) return named("unpack", library_call(read_values, 0, 0, ...)) end,
  unpack_one = function(...) return named("unpack_one", library_call(unpack_one, ...)) end,
  unpack_limit = function(...) return named("unpack_limit", library_call(unpack_limit, ...)) end,
}
