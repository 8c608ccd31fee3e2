-- Guards around the parts of Lua 5.1.5 that have known memory-safety bugs. SECURITY.md lists them.
local internal = ...

local error, loadstring, pcall, tonumber, type, unpack = error, loadstring, pcall, tonumber, type, unpack
local byte, dump, find, match = string.byte, string.dump, string.find, string.match
local named = internal.named

-- unpack (CVE-2025-46817) ---------------------------------------------------------------------------------------------

local INDEX_MAX = 2 ^ 31 - 2 -- C counts one past the last index, in an int
local RESULTS_MAX = 8000 -- LUAI_MAXCSTACK
local NEAR_RESULTS_MAX = RESULTS_MAX - 10 -- the arguments count too

local function refuse_range()
  error("too many results to unpack", 0)
end

local function note_limit(fine, ...) -- passes on the results of a call that can fail only at a limit
  internal.has_reached_limit = internal.has_reached_limit or not fine
  return fine, ...
end

function internal.unpack(...) -- C gets only ranges whose bounds and length fit into an int
  local list, first, last = ...
  if type(list) == "table" then
    first, last = first == nil and 1 or tonumber(first), last == nil and #list or tonumber(last)
    if first and last then -- otherwise C rejects the argument
      local fits = -INDEX_MAX <= first and first <= INDEX_MAX and -INDEX_MAX <= last and last <= INDEX_MAX
      if not fits and first > last then
        return
      elseif not fits or last - first > NEAR_RESULTS_MAX then
        return named("unpack", note_limit(pcall(fits and last - first <= RESULTS_MAX and unpack or refuse_range, ...)))
      end
    end
  end
  return named("unpack", pcall(unpack, ...))
end

-- Vararg functions (CVE-2014-5461) ------------------------------------------------------------------------------------

-- A call of a vararg function pads missing arguments with nil, and reserves no stack for them. The spare slots at the
-- end of each stack (EXTRA_STACK) cover three, in addition to the call of a metamethod.
local PARAMETERS_MAX = 3
local USES_DOTS = 3 -- VARARG_HASARG | VARARG_ISVARARG; a function that does not use `...` has its stack checked again
local BOOLEAN, NUMBER, STRING = 1, 3, 4

local function unsafe_line(chunk) -- the line of a function with too many parameters, if any; the format is ldump.c's
  local code = dump(chunk)
  local little_endian, int_size, size_t_size, instruction_size, number_size = byte(code, 7, 11)
  local at = 13

  local function integer(size)
    local value = 0
    for offset = 0, size - 1 do
      value = value * 256 + byte(code, little_endian == 1 and at + size - 1 - offset or at + offset)
    end
    at = at + size
    return value
  end

  local function skip(count, size)
    at = at + count * size
  end

  local function search()
    skip(integer(size_t_size), 1) -- chunk name
    local line = integer(int_size)
    skip(1, int_size + 1) -- last line, number of upvalues
    local parameters, vararg = byte(code, at, at + 1)
    if vararg == USES_DOTS and parameters > PARAMETERS_MAX then
      return line
    end
    skip(3, 1) -- these two, and the frame size
    skip(integer(int_size), instruction_size)
    for _ = 1, integer(int_size) do -- constants
      local kind = integer(1)
      skip(kind == STRING and integer(size_t_size) or kind == NUMBER and number_size or kind == BOOLEAN and 1 or 0, 1)
    end
    for _ = 1, integer(int_size) do -- nested functions
      local found = search()
      if found then
        return found
      end
    end
    skip(integer(int_size), int_size) -- line numbers
    for _ = 1, integer(int_size) do -- local variables
      skip(integer(size_t_size) + 2 * int_size, 1)
    end
    for _ = 1, integer(int_size) do -- upvalues
      skip(integer(size_t_size), 1)
    end
    return nil
  end

  return search()
end

-- Compiling -----------------------------------------------------------------------------------------------------------

function internal.loadstring(text, name) -- the only way from a script's text to a function; or nil and an error message
  if type(text) == "string" then
    if byte(text) == 27 then
      return nil, "loading bytecode is not allowed"
    elseif #text > internal.text_max then -- also keeps the lexer's counters far from overflow (CVE-2025-46819)
      internal.has_reached_limit = true
      return nil, "chunk is too large (maximum " .. internal.text_max .. " bytes)"
    elseif name == nil then
      name = text
    end
  end
  -- The parser interns the name up to its first zero byte, and does not protect it from the garbage collector
  -- (CVE-2025-49844). As an argument, that same string stays on the stack.
  if type(name) == "string" then
    name = match(name, "^%Z*")
  end
  local fine, chunk, problem = pcall(loadstring, text, name)
  if not fine then -- an argument of the wrong type
    error(chunk, 0)
  end
  local line = chunk and find(text, "...", 1, true) and unsafe_line(chunk)
  if line then
    chunk, problem = loadstring(internal.rewrite_varargs(text, PARAMETERS_MAX), name)
    line = chunk and unsafe_line(chunk) -- safety does not depend on the rewriting being correct
  end
  if line then
    return nil, "the function at line " .. line .. " uses '...' after more than " .. PARAMETERS_MAX
      .. " named parameters: pass the others in '...' or in a table"
  end
  return chunk, problem
end
