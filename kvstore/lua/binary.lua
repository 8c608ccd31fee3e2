-- Conversions between numbers and bytes, and argument checks, for the libraries that Redis implements in C.
local internal = ...

local error, select, tonumber, tostring, type = error, select, tonumber, tostring, type
local byte, char, rep, reverse, sub = string.byte, string.char, string.rep, string.reverse, string.sub
local ceil, floor, frexp, huge, ldexp = math.ceil, math.floor, math.frexp, math.huge, math.ldexp

local NAN = tonumber("nan") -- 0 / 0 has its sign bit set on x86

-- Arguments -----------------------------------------------------------------------------------------------------------

local check = {}
internal.check = check

function check.fail(position, problem) -- `internal.named` replaces the '?' by the name of the function
  error("bad argument #" .. position .. " to '?' (" .. problem .. ")", 0)
end

local function wrong_type(position, expected, value, is_missing)
  check.fail(position, expected .. " expected, got " .. (is_missing and "no value" or type(value)))
end

function check.string(position, value, is_missing)
  if type(value) == "number" then
    return tostring(value)
  end
  return type(value) == "string" and value or wrong_type(position, "string", value, is_missing)
end

function check.number(position, value, is_missing)
  return tonumber(value) or wrong_type(position, "number", value, is_missing)
end

local function truncate(number)
  return number < 0 and ceil(number) or floor(number)
end
internal.truncate = truncate

function check.integer(position, value, is_missing)
  local number = check.number(position, value, is_missing)
  return number >= -2 ^ 63 and number < 2 ^ 63 and truncate(number) + 0 or -2 ^ 63
end

-- Integers, in big-endian byte order ----------------------------------------------------------------------------------

local binary = {}
internal.binary = binary

local function word(number) -- the low 32 bits of an integer
  number = number % 2 ^ 32
  local low, middle, high = number % 2 ^ 8, number % 2 ^ 16, number % 2 ^ 24
  return char((number - high) / 2 ^ 24, (high - middle) / 2 ^ 16, (middle - low) / 2 ^ 8, low)
end

function binary.encode_integer(number, size) -- converts to 64 bits as C does on x86, then cuts or pads to `size` bytes
  if number >= 2 ^ 64 then
    number = 0
  elseif number ~= number or number < -2 ^ 63 then
    number = -2 ^ 63
  end
  number = truncate(number)
  if size == 4 then
    return word(number)
  end
  local bytes = word(floor(number / 2 ^ 32)) .. word(number)
  return size > 8 and rep("\0", size - 8) .. bytes or sub(bytes, 9 - size)
end

function binary.decode_integer(bytes, is_signed) -- only the last 8 bytes count
  local size = #bytes
  local first = size > 8 and size - 7 or 1
  local high, low = 0, 0 -- two halves, so that the result is rounded only once
  for at = first, size do
    local digit = byte(bytes, at)
    if at == first and is_signed and digit >= 128 then
      digit = digit - 256
    end
    if at <= size - 4 then
      high = high * 256 + digit
    else
      low = low * 256 + digit
    end
  end
  return high * 2 ^ 32 + low
end

-- IEEE 754 numbers of 4 or 8 bytes, in big-endian byte order ----------------------------------------------------------

local FRACTION_BITS, BIAS = {[4] = 23, [8] = 52}, {[4] = 127, [8] = 1023}

local function round_to_even(number)
  local whole = floor(number)
  local rest = number - whole
  return (rest > 0.5 or rest == 0.5 and whole % 2 == 1) and whole + 1 or whole
end

local function float_fields(magnitude, bits, bias) -- returns the biased exponent and the fraction
  local infinite = 2 * bias + 1
  if magnitude ~= magnitude then
    return infinite, 2 ^ (bits - 1)
  elseif magnitude == huge then
    return infinite, 0
  elseif magnitude == 0 then
    return 0, 0
  end
  local exponent = select(2, frexp(magnitude)) - 1 + bias
  exponent = exponent < 1 and 1 or exponent -- subnormal numbers have the scale of the smallest normal ones
  local significand = round_to_even(ldexp(magnitude, bits + bias - exponent))
  exponent = exponent - 1 + floor(significand / 2 ^ bits)
  if exponent >= infinite then
    return infinite, 0
  end
  return exponent, significand % 2 ^ bits
end

function binary.encode_float(number, size)
  local is_negative = number < 0 or 1 / number < 0 or number ~= number and byte(tostring(number)) == byte("-")
  local exponent, fraction = float_fields(is_negative and -number or number, FRACTION_BITS[size], BIAS[size])
  local sign = is_negative and 2 ^ 31 or 0
  if size == 4 then
    return word(sign + exponent * 2 ^ 23 + fraction)
  end
  return word(sign + exponent * 2 ^ 20 + floor(fraction / 2 ^ 32)) .. word(fraction)
end

function binary.decode_float(bytes)
  local bits, bias = FRACTION_BITS[#bytes], BIAS[#bytes]
  local a, b, c, d, e, f, g, h = byte(bytes, 1, 8)
  local head, unit = ((a * 256 + b) * 256 + c) * 256 + d, h and 2 ^ 20 or 2 ^ 23
  local exponent = floor(head % 2 ^ 31 / unit)
  local fraction = head % unit * 2 ^ bits / unit + (h and ((e * 256 + f) * 256 + g) * 256 + h or 0)
  local magnitude
  if exponent == 2 * bias + 1 then
    magnitude = fraction == 0 and huge or NAN
  elseif exponent == 0 then
    magnitude = ldexp(fraction, 1 - bias - bits)
  else
    magnitude = ldexp(fraction + 2 ^ bits, exponent - bias - bits)
  end
  return head >= 2 ^ 31 and -magnitude or magnitude
end

function binary.ordered(bytes, is_little_endian) -- converts between big-endian and the given byte order
  return is_little_endian and reverse(bytes) or bytes
end
