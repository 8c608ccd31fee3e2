-- The `cjson` table: JSON encoding and decoding as in Redis, including the error messages.
local internal = ...

local error, next, select, tonumber, tostring, type = error, next, select, tonumber, tostring, type
local byte, char, find, floor, format, gsub, match, sub =
  string.byte, string.char, string.find, math.floor, string.format, string.gsub, string.match, string.sub
local concat, huge, named, rawget = table.concat, math.huge, internal.named, rawget
local contents_of, library_call, spend = internal.contents_of, internal.library_call, internal.spend

local settings -- the settings of the library whose `encode` or `decode` is running

local null = newproxy(true)
local about_null = getmetatable(null)
about_null.__tostring = function() return "userdata: (nil)" end
about_null.__metatable = false

-- Encoding ------------------------------------------------------------------------------------------------------------

local ESCAPES = {['"'] = '\\"', ["\\"] = "\\\\", ["/"] = "\\/", ["\b"] = "\\b", ["\f"] = "\\f", ["\n"] = "\\n",
                 ["\r"] = "\\r", ["\t"] = "\\t", ["\127"] = "\\u007f"}
for code = 0, 31 do
  ESCAPES[char(code)] = ESCAPES[char(code)] or format("\\u%04x", code)
end

local LONG = 10000 -- the length from which escaping a string takes long enough to check the limits first

local function escaped(text)
  if #text >= LONG then
    spend(#text / 100)
  end
  if match(text, '^[^%z\1-\31"\\/\127]*()') > #text then -- faster than a `gsub` that finds nothing
    return text
  end
  return (gsub(text, '[%z\1-\31"\\/\127]', ESCAPES))
end

local function number(given)
  if given ~= given or given == huge or given == -huge then
    if not settings.encode_invalid_numbers then
      error("Cannot serialise number: must not be NaN or Inf", 0)
    elseif settings.encode_invalid_numbers == "null" then
      return "null"
    elseif given ~= given then
      return "nan"
    end
  end
  local precision = settings.encode_number_precision
  return format(precision == 14 and "%.14g" or "%." .. precision .. "g", given)
end

local function array_length(given) -- returns nil unless all keys are indexes of a dense enough array
  local length, count = 0, 0
  for key in next, given do
    count = count + 1
    if key ~= count and (type(key) ~= "number" or key < 1 or floor(key) ~= key) then
      return nil
    elseif key > length then
      length = key
    end
  end
  local ratio = settings.sparse_ratio
  if ratio > 0 and length > count * ratio and length > settings.sparse_safe then
    if settings.sparse_convert then
      return nil
    end
    error("Cannot serialise table: excessively sparse array", 0)
  end
  return length > 0 and length or nil
end

local write -- each writer appends to `pieces` after the index `last`, and returns the new last index

local function write_array(pieces, last, given, length, depth)
  for at = 1, length do
    pieces[last + 1] = at == 1 and "[" or ","
    last = write(pieces, last + 1, rawget(given, at), depth)
  end
  pieces[last + 1] = "]"
  return last + 1
end

local function write_object(pieces, last, given, depth)
  local before = '{"'
  for key, each in next, given do
    local kind = type(key)
    if kind ~= "string" and kind ~= "number" then
      error("Cannot serialise " .. kind .. ": table key must be a number or string", 0)
    end
    pieces[last + 1] = before .. (kind == "string" and escaped(key) or number(key)) .. '":'
    last = write(pieces, last + 1, each, depth)
    before = ',"'
  end
  pieces[last + 1] = before == '{"' and "{}" or "}"
  return last + 1
end

function write(pieces, last, given, depth)
  local kind = type(given)
  if kind == "string" then
    pieces[last + 1] = '"' .. escaped(given) .. '"'
  elseif kind == "number" then
    pieces[last + 1] = number(given)
  elseif kind == "boolean" then
    pieces[last + 1] = given and "true" or "false"
  elseif kind == "nil" or given == null then
    pieces[last + 1] = "null"
  elseif kind == "table" then
    if depth == settings.encode_max_depth then
      error("Cannot serialise, excessive nesting (" .. depth + 1 .. ")", 0)
    end
    given = contents_of[given] or given
    local length = array_length(given)
    if length then
      return write_array(pieces, last, given, length, depth + 1)
    end
    return write_object(pieces, last, given, depth + 1)
  else
    error("Cannot serialise " .. kind .. ": type not supported", 0)
  end
  return last + 1
end

local function encode(own_settings, ...)
  settings = own_settings
  if select("#", ...) ~= 1 then
    error("bad argument #1 to '?' (expected 1 argument)", 0)
  end
  local pieces = {}
  write(pieces, 0, (...), 0)
  return concat(pieces)
end

-- Decoding ------------------------------------------------------------------------------------------------------------

local function by_byte(by_character)
  local made = {}
  for character, each in next, by_character do
    made[byte(character)] = each
  end
  return made
end

local QUOTE, COMMA, COLON = byte('",:', 1, 3)
local SIGNS = by_byte({["{"] = "T_OBJ_BEGIN", ["}"] = "T_OBJ_END", ["["] = "T_ARR_BEGIN", ["]"] = "T_ARR_END",
                       [":"] = "T_COLON", [","] = "T_COMMA"})
local IS_SPACE = by_byte({[" "] = true, ["\t"] = true, ["\r"] = true, ["\n"] = true})
local NUMBER_ENDS = by_byte({[","] = true, ["]"] = true, ["}"] = true})
local WORDS, VALUES = by_byte({t = "true", f = "false", n = "null"}), by_byte({t = true, f = false, n = null})
local LETTERS = {['"'] = '"', ["\\"] = "\\", ["/"] = "/", b = "\b", f = "\f", n = "\n", r = "\r", t = "\t"}

local function utf8(code)
  if code < 0x80 then
    return char(code)
  elseif code < 0x800 then
    return char(0xC0 + floor(code / 0x40), 0x80 + code % 0x40)
  elseif code < 0x10000 then
    return char(0xE0 + floor(code / 0x1000), 0x80 + floor(code / 0x40) % 0x40, 0x80 + code % 0x40)
  end
  return char(0xF0 + floor(code / 0x40000), 0x80 + floor(code / 0x1000) % 0x40, 0x80 + floor(code / 0x40) % 0x40,
              0x80 + code % 0x40)
end

local function unicode(text, at) -- decodes the `\uXXXX` escape at `at`; returns the character and its end
  local code = tonumber(match(text, "^\\u(%x%x%x%x)", at) or "", 16)
  if not code or (code >= 0xDC00 and code < 0xE000) then
    return nil
  elseif code < 0xD800 or code >= 0xE000 then
    return utf8(code), at + 6
  end
  local low = tonumber(match(text, "^\\u(%x%x%x%x)", at + 6) or "", 16)
  if not low or low < 0xDC00 or low >= 0xE000 then
    return nil
  end
  return utf8(0x10000 + (code - 0xD800) * 0x400 + low - 0xDC00), at + 12
end

local function read_string(text, first) -- returns the string and its end, or nil, an error and its offset
  local pieces, at = {}, first + 1
  while true do
    local plain, stop = match(text, '^([^"\\]*)()', at)
    pieces[#pieces + 1] = plain
    local code = byte(text, stop)
    if code == QUOTE then
      return concat(pieces), stop + 1
    elseif not code then
      return nil, "unexpected end of string", stop
    end
    local letter = sub(text, stop + 1, stop + 1)
    if letter == "u" then
      pieces[#pieces + 1], at = unicode(text, stop)
      if not at then
        return nil, "invalid unicode escape code", stop
      end
    elseif LETTERS[letter] then
      pieces[#pieces + 1], at = LETTERS[letter], stop + 2
    else
      return nil, "invalid escape code", stop
    end
  end
end

local function number_end(text, at) -- the end of the digits and the exponent that C's `strtod` would read, if any
  local digits, exponent = "^[+-]?%d*%.?%d*()", "^[eE][+-]?%d+()"
  if find(text, "^[+-]?0[xX]%.?%x", at) then
    digits, exponent = "^[+-]?0[xX]%x*%.?%x*()", "^[pP][+-]?%d+()"
  elseif not find(text, "^[+-]?%d", at) and not find(text, "^[+-]%.%d", at) then
    return nil
  end
  local after = match(text, digits, at)
  return match(text, exponent, after) or after
end

local function read_number(text, at) -- no pattern here backtracks far, which could not be interrupted
  local found, after = match(text, "^(%-?%d+%.?%d*)()", at)
  if found and NUMBER_ENDS[byte(text, after)] then
    return tonumber(found), after
  end
  after = number_end(text, at)
  if after then
    return tonumber(sub(text, at, after - 1)), after
  end
  local sign, word = match(text, "^([+-]?)(%a+)", at)
  word = word and string.lower(word)
  for _, name in next, {"infinity", "inf", "nan"} do
    if word and sub(word, 1, #name) == name then
      local value = name == "nan" and tonumber("nan") or huge -- 0 / 0 has its sign bit set on x86
      return sign == "-" and -value or value, at + #sign + #name
    end
  end
  return nil
end

local function token(text, at) -- returns the next token's kind, value, start and end
  local code = byte(text, at)
  if IS_SPACE[code] then
    at = match(text, "^[ \t\r\n]*()", at)
    code = byte(text, at)
  end
  if code == QUOTE then
    local found, after, place = match(text, '^"([^"\\]*)"()', at) -- most strings have no escapes
    if not found then
      found, after, place = read_string(text, at)
    end
    if found then
      return "T_STRING", found, at, after
    end
    return after, nil, place, place
  elseif SIGNS[code] or not code then
    return SIGNS[code] or "T_END", nil, at, at + 1
  end
  local word = WORDS[code]
  if word and sub(text, at, at + #word - 1) == word then
    return word == "null" and "T_NULL" or "T_BOOLEAN", VALUES[code], at, at + #word
  elseif not settings.decode_invalid_numbers and (not find(text, "^%-?[%d.]", at) or find(text, "^%-?0[%dxX]", at)) then
    return find(text, "^[%d-]", at) and "invalid number" or "invalid token", nil, at, at
  end
  local found, after = read_number(text, at)
  if found then
    return "T_NUMBER", found, at, after
  end
  return find(text, "^[+-]", at) and "invalid number" or "invalid token", nil, at, at
end

local function unexpected(due, kind, at)
  error("Expected " .. due .. " but found " .. kind .. " at character " .. at, 0)
end

local function is_last(text, at, closing, due) -- reads a comma or `closing`; also returns the offset after it
  if byte(text, at) == COMMA then
    return false, at + 1
  end
  local kind, _, place, after = token(text, at)
  if kind ~= closing and kind ~= "T_COMMA" then
    unexpected(due, kind, place)
  end
  return kind == closing, after
end

local function skip_colon(text, at)
  if byte(text, at) == COLON then
    return at + 1
  end
  local kind, _, place, after = token(text, at)
  return kind == "T_COLON" and after or unexpected("colon", kind, place)
end

local read

local function read_object(text, at, depth)
  local made, has_ended = {}, false
  local kind, key, place, after = token(text, at)
  if kind == "T_OBJ_END" then
    return made, after
  end
  while true do
    if kind ~= "T_STRING" then
      unexpected("object key string", kind, place)
    end
    made[key], after = read(text, skip_colon(text, after), depth)
    has_ended, after = is_last(text, after, "T_OBJ_END", "comma or object end")
    if has_ended then
      return made, after
    end
    kind, key, place, after = token(text, after)
  end
end

local function read_array(text, at, depth)
  local made, length, has_ended = {}, 0, false
  local after = match(text, "^[ \t\r\n]*%]()", at)
  if after then
    return made, after
  end
  repeat
    length = length + 1
    made[length], at = read(text, at, depth)
    has_ended, at = is_last(text, at, "T_ARR_END", "comma or array end")
  until has_ended
  return made, at
end

function read(text, at, depth)
  local kind, value, place, after = token(text, at)
  if kind == "T_OBJ_BEGIN" or kind == "T_ARR_BEGIN" then
    if depth == settings.decode_max_depth then
      error("Found too many nested data structures (" .. depth + 1 .. ") at character " .. place, 0)
    end
    return (kind == "T_OBJ_BEGIN" and read_object or read_array)(text, after, depth + 1)
  elseif value == nil then
    unexpected("value", kind, place)
  end
  return value, after
end

local function decode(own_settings, ...)
  settings = own_settings
  local text = ...
  if select("#", ...) ~= 1 then
    error("bad argument #1 to '?' (expected 1 argument)", 0)
  elseif type(text) ~= "string" and type(text) ~= "number" then
    error("bad argument #1 to '?' (string expected, got " .. type(text) .. ")", 0)
  end
  text = tostring(text)
  if find(text, "^.?%z.") or find(text, "^.%z") then
    error("JSON parser does not support UTF-16 or UTF-32", 0)
  end
  local zero = find(text, "\0", 1, true)
  if zero then -- Redis reads the text as a C string
    text = sub(text, 1, zero - 1)
  end
  local value, after = read(text, 1, 0)
  local kind, _, place = token(text, after)
  if kind ~= "T_END" then
    unexpected("the end", kind, place)
  end
  return value
end

local function new_library() -- returns a `cjson` table and those of its settings that differ from the defaults
  local changed = setmetatable({}, internal.json_defaults)
  local library = {
    _NAME = "cjson",
    _VERSION = "2.1.0",
    null = null,
    new = function() return (new_library()) end,
    encode = function(...) return named("encode", library_call(encode, changed, ...)) end,
    decode = function(...) return named("decode", library_call(decode, changed, ...)) end,
  }
  internal.add_json_setters(library, changed)
  return library, changed
end

internal.json, internal.json_settings = new_library()
