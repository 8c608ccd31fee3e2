-- The settings of `cjson`, and the functions that read and change them.
local internal = ...

local next, pcall, select, type = next, pcall, select, type
local check, named = internal.check, internal.named

local INT_MAX = 2 ^ 31 - 1

local DEFAULTS = {
  sparse_convert = false, -- true if an array with too many missing items becomes an object instead of an error
  sparse_ratio = 2, -- maximum ratio of an array's length to its number of items; 0 for no limit
  sparse_safe = 10, -- the length up to which the ratio is not checked
  encode_max_depth = 1000,
  decode_max_depth = 1000,
  encode_number_precision = 14,
  encode_keep_buffer = true, -- has no effect
  encode_invalid_numbers = false, -- true, false or "null"
  decode_invalid_numbers = true,
}
internal.json_defaults = {__index = DEFAULTS} -- the metatable of a table of settings

local function integer(low, high)
  return function(position, value)
    value = check.integer(position, value)
    if value < low or value > high then
      check.fail(1, "expected integer between " .. low .. " and " .. high)
    end
    return value
  end
end

local function choice(options)
  return function(position, value)
    if type(value) == "boolean" then
      return value
    end
    value = check.string(position, value)
    if options[value] == nil then
      check.fail(position, "invalid option '" .. value .. "'")
    end
    return options[value]
  end
end

local switch = choice({on = true, off = false})
local PARSERS = {
  sparse_convert = switch,
  sparse_ratio = integer(0, INT_MAX),
  sparse_safe = integer(0, INT_MAX),
  encode_max_depth = integer(1, INT_MAX),
  decode_max_depth = integer(1, INT_MAX),
  encode_number_precision = integer(1, 14),
  encode_keep_buffer = switch,
  encode_invalid_numbers = choice({on = true, off = false, null = "null"}),
  decode_invalid_numbers = switch,
}

local PARAMETERS = {encode_sparse_array = {"sparse_convert", "sparse_ratio", "sparse_safe"}} -- by function name
for name in next, DEFAULTS do
  if not string.find(name, "^sparse") then
    PARAMETERS[name] = {name}
  end
end

local function configure(settings, names, ...) -- changes the settings whose argument is not nil, and returns all
  if select("#", ...) > #names then
    check.fail(#names + 1, "found too many arguments")
  end
  local values = {...}
  for position = 1, #names do
    local name = names[position]
    if values[position] ~= nil then
      settings[name] = PARSERS[name](position, values[position])
    end
    values[position] = settings[name]
  end
  return internal.unpack(values, 1, #names)
end

function internal.add_json_setters(library, settings)
  for name, names in next, PARAMETERS do
    library[name] = function(...) return named(name, pcall(configure, settings, names, ...)) end
  end
end
