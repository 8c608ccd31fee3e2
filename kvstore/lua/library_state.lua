-- The check that a function leaves the variables of its library as they were. They cannot be replicated or rolled back,
-- so the next call would begin without the change, whereas Redis keeps it.
--
-- What was missing may be filled in: a library's code sees no globals, so many libraries set themselves up in each call
-- that finds a variable nil, false or an empty table. A cache adds entries in the same way.
local internal = ...

local next, rawget, type = next, rawget, type
local getinfo, getupvalue = debug.getinfo, debug.getupvalue

local LIBRARY = "@user_function" -- the source of a library's own functions

local variables -- for each variable that the running function can reach: a function, its upvalue, its name, its value
local tables -- for each table that it can reach: the table, a copy, and the name of a variable that leads to it

local function is_unset(value)
  return not value or type(value) == "table" and next(value) == nil
end

function internal.note_library_state(callback)
  local found, copies, waiting, names, count = {}, {}, {}, {}, 0
  local function reach(value, name)
    local kind = type(value)
    if (kind == "table" or kind == "function") and not names[value] then
      count = count + 1
      waiting[count], names[value] = value, name
    end
  end
  reach(callback, "")
  while count > 0 do -- no recursion, since tables may be nested more deeply than calls
    local each = waiting[count]
    count = count - 1
    if type(each) == "table" then
      local copy, name = {}, names[each]
      for key, value in next, each do
        copy[key] = value
        reach(key, name)
        reach(value, name)
      end
      copies[#copies + 1] = {each, copy, name}
    else
      local about = getinfo(each, "Su")
      for at = 1, about.source == LIBRARY and about.nups or 0 do
        local name, value = getupvalue(each, at)
        if not is_unset(value) then
          found[#found + 1] = {each, at, name, value}
          reach(value, name)
        end
      end
    end
  end
  variables, tables = found, copies
end

local function differs(old, new)
  return old ~= new and (old == old or new == new) -- NaN equals nothing
end

local function changed_variable()
  for at = 1, #variables do
    local each = variables[at]
    local _, value = getupvalue(each[1], each[2])
    if differs(each[4], value) then
      return each[3]
    end
  end
  for at = 1, #tables do
    local table, copy, name = tables[at][1], tables[at][2], tables[at][3]
    for key, value in next, copy do
      if differs(value, rawget(table, key)) then
        return name
      end
    end
  end
  return nil
end

function internal.check_library_state() -- raises an error that rolls the call back
  local name = variables and changed_variable()
  if name then
    internal.has_reached_limit = true
    error(internal.failure("the function has changed its library's variable '" .. name .. "', which would not last: "
      .. "keep that value in a key, or declare the variable inside the function."))
  end
end

function internal.forget_library_state()
  variables, tables = nil, nil
end
