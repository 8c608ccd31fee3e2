-- The `cjson` table: JSON encoding and decoding as in Redis, including the error messages.
local internal = ...

local error, next, pcall, select, tonumber, tostring, type = error, next, pcall, select, tonumber, tostring, type
local byte, char, find, floor, format, gsub, match, sub =
  string.byte, string.char, string.find, math.floor, string.format, string.gsub, string.match, string.sub
local concat, huge, named, rawget = table.concat, math.huge, internal.named, rawget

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

local function quoted(text)
  return '"' .. gsub(text, '[%z\1-\31"\\/\127]', ESCAPES) .. '"'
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
    if type(key) ~= "number" or key < 1 or floor(key) ~= key then
      return nil
    end
    length, count = key > length and key or length, count + 1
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

local write

local function write_array(pieces, given, length, depth)
  for at = 1, length do
    pieces[#pieces + 1] = at == 1 and "[" or ","
    write(pieces, rawget(given, at), depth)
  end
  pieces[#pieces + 1] = "]"
end

local function write_object(pieces, given, depth)
  local before = "{"
  for key, each in next, given do
    if type(key) == "number" then
      pieces[#pieces + 1] = before .. '"' .. number(key) .. '":'
    elseif type(key) == "string" then
      pieces[#pieces + 1] = before .. quoted(key) .. ":"
    else
      error("Cannot serialise " .. type(key) .. ": table key must be a number or string", 0)
    end
    write(pieces, each, depth)
    before = ","
  end
  pieces[#pieces + 1] = before == "{" and "{}" or "}"
end

function write(pieces, given, depth)
  local kind = type(given)
  if kind == "string" then
    pieces[#pieces + 1] = quoted(given)
  elseif kind == "number" then
    pieces[#pieces + 1] = number(given)
  elseif kind == "boolean" then
    pieces[#pieces + 1] = tostring(given)
  elseif kind == "nil" or given == null then
    pieces[#pieces + 1] = "null"
  elseif kind == "table" then
    if depth == settings.encode_max_depth then
      error("Cannot serialise, excessive nesting (" .. depth + 1 .. ")", 0)
    end
    given = internal.contents_of[given] or given
    local length = array_length(given)
    if length then
      write_array(pieces, given, length, depth + 1)
    else
      write_object(pieces, given, depth + 1)
    end
  else
    error("Cannot serialise " .. kind .. ": type not supported", 0)
  end
end

local function encode(own_settings, ...)
  settings = own_settings
  if select("#", ...) ~= 1 then
    error("bad argument #1 to '?' (expected 1 argument)", 0)
  end
  local pieces = {}
  write(pieces, (...), 0)
  return concat(pieces)
end

-- Decoding ------------------------------------------------------------------------------------------------------------

local SIGNS = {["{"] = "T_OBJ_BEGIN", ["}"] = "T_OBJ_END", ["["] = "T_ARR_BEGIN", ["]"] = "T_ARR_END",
               [":"] = "T_COLON", [","] = "T_COMMA", [""] = "T_END"}
local WORDS = {["true"] = true, ["false"] = false, ["null"] = null}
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
    local stop = find(text, '["\\]', at) or #text + 1
    pieces[#pieces + 1] = sub(text, at, stop - 1)
    local letter = sub(text, stop, stop)
    if letter == '"' then
      return concat(pieces), stop + 1
    elseif letter == "" then
      return nil, "unexpected end of string", stop
    end
    letter = sub(text, stop + 1, stop + 1)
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

local function read_number(text, at)
  local found = match(text, "^[+-]?0[xX]%x+", at) or match(text, "^[+-]?%d+%.?%d*[eE][+-]?%d+", at)
    or match(text, "^[+-]?%d+%.?%d*", at)
  if found then
    return tonumber((gsub(found, "^%+", ""))), at + #found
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
  at = find(text, "[^ \t\r\n]", at) or #text + 1
  local letter = sub(text, at, at)
  if SIGNS[letter] then
    return SIGNS[letter], nil, at, at + 1
  elseif letter == '"' then
    local found, after, place = read_string(text, at)
    if found then
      return "T_STRING", found, at, after
    end
    return after, nil, place, place
  end
  local word = match(text, "^%l+", at)
  for name, value in next, WORDS do
    if word and sub(word, 1, #name) == name then
      return name == "null" and "T_NULL" or "T_BOOLEAN", value, at, at + #name
    end
  end
  if not settings.decode_invalid_numbers and (not find(text, "^%-?%d", at) or find(text, "^%-?0[%dxX]", at)) then
    return find(letter, "[%d-]") and "invalid number" or "invalid token", nil, at, at
  elseif find(letter, "[%d+-]") or find(text, "^[iInN]", at) then
    local found, after = read_number(text, at)
    if found then
      return "T_NUMBER", found, at, after
    elseif find(letter, "[%d+-]") then
      return "invalid number", nil, at, at
    end
  end
  return "invalid token", nil, at, at
end

local function unexpected(due, kind, at)
  error("Expected " .. due .. " but found " .. kind .. " at character " .. at, 0)
end

local read

local function read_object(text, at, depth)
  local made = {}
  local kind, key, place, after = token(text, at)
  if kind == "T_OBJ_END" then
    return made, after
  end
  while true do
    if kind ~= "T_STRING" then
      unexpected("object key string", kind, place)
    end
    kind, _, place, after = token(text, after)
    if kind ~= "T_COLON" then
      unexpected("colon", kind, place)
    end
    made[key], after = read(text, after, depth)
    kind, _, place, after = token(text, after)
    if kind == "T_OBJ_END" then
      return made, after
    elseif kind ~= "T_COMMA" then
      unexpected("comma or object end", kind, place)
    end
    kind, key, place, after = token(text, after)
  end
end

local function read_array(text, at, depth)
  local made, length = {}, 0
  local kind, _, place, after = token(text, at)
  if kind == "T_ARR_END" then
    return made, after
  end
  after = at
  while true do
    length = length + 1
    made[length], after = read(text, after, depth)
    kind, _, place, after = token(text, after)
    if kind == "T_ARR_END" then
      return made, after
    elseif kind ~= "T_COMMA" then
      unexpected("comma or array end", kind, place)
    end
  end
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
    encode = function(...) return named("encode", pcall(encode, changed, ...)) end,
    decode = function(...) return named("decode", pcall(decode, changed, ...)) end,
  }
  internal.add_json_setters(library, changed)
  return library, changed
end

internal.json, internal.json_settings = new_library()
