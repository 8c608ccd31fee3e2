-- Source rewriting that removes the named parameters of vararg functions, for the guard against CVE-2014-5461.
--
--     function(a, b, c, d, ...) return a, ... end
--     function(...) local a, b, c, d = ...; return a, select(5, ...) end
--
-- Tokens are replaced in place, so error messages keep their line numbers.
local internal = ...

local concat, find, match, sub = table.concat, string.find, string.match, string.sub

local function long_bracket_end(text, at) -- the last position of the long string that starts here, or nil
  local level = match(text, "^%[(=*)%[", at)
  return level and select(2, find(text, "]" .. level .. "]", at, true))
end

local function quoted_end(text, at) -- the position of the quote that closes the string that starts here
  local special = "[\\" .. sub(text, at, at) .. "]"
  at = find(text, special, at + 1)
  while sub(text, at, at) == "\\" do
    at = find(text, special, at + 2)
  end
  return at
end

-- Iterates over the text and position of each token, without comments. Numbers and operators may come in pieces.
local function tokens(text)
  local last = 0
  return function()
    local at = find(text, "%S", last + 1)
    while at and sub(text, at, at + 1) == "--" do
      last = long_bracket_end(text, at + 2) or find(text, "[\r\n]", at) or #text
      at = find(text, "%S", last + 1)
    end
    if at then
      local _, word_end = find(text, "^[%w_]+", at)
      last = word_end or select(2, find(text, "^%.%.?%.?", at)) or find(text, "^['\"]", at) and quoted_end(text, at)
        or long_bracket_end(text, at) or at
      return sub(text, at, last), at
    end
  end
end

-- Returns the edits for a text, in order, and the set of its tokens. An edit is a token that may need a replacement,
-- with the function that it belongs to.
local function parse(text)
  local edits, seen = {}, {}
  local current = {parameters = 0, named = 0, blocks = 0, part = "body"} -- the innermost function; first the chunk
  local previous
  for token, at in tokens(text) do
    local role
    seen[token] = true
    if current.part == "name" then
      if token == ":" then
        current.parameters = 1 -- self
      elseif token == "(" then
        current.part, role = "parameters", "open"
      end
    elseif current.part == "parameters" then
      if token == ")" then
        current.part, role = "body", "close"
      elseif token == "," then
        current.last_comma, role = at, "comma"
      elseif token ~= "..." then
        current.parameters, current.named = current.parameters + 1, current.named + 1
        current.names_arg = current.names_arg or token == "arg"
      end
    elseif token == "function" then
      current = {parameters = 0, named = 0, blocks = 0, part = "name", outer = current}
    elseif token == "do" or token == "if" then
      current.blocks = current.blocks + 1
    elseif token == "end" and current.blocks > 0 then
      current.blocks = current.blocks - 1
    elseif token == "end" then
      current = current.outer
    elseif token == "..." then
      current.uses_dots, role = true, "dots"
    elseif token == "(" and previous == "..." then
      role = "statement"
    end
    if role then
      edits[#edits + 1] = {role = role, at = at, length = #token, owner = current}
    end
    previous = token
  end
  return edits, seen
end

local function replacement(edit, select_name) -- the new text of a token, or nil to keep it
  local role, owner = edit.role, edit.owner
  if role == "open" then
    return "(...) local "
  elseif role == "comma" then
    return edit.at == owner.last_comma and " = " or nil
  elseif role == "close" then
    return owner.names_arg and "; local arg;" or ";" -- Lua 5.1's implicit `arg` hides a parameter of that name
  elseif role == "dots" then
    return " " .. select_name .. "(" .. owner.named + 1 .. ", ...)"
  end
  return ";(" -- a statement that starts with a parenthesis would call the result of `select`
end

-- Rewrites each function that uses `...` and has more than `parameters_max` parameters. The text must be valid Lua.
function internal.rewrite_varargs(text, parameters_max)
  local edits, seen = parse(text)
  local suffix = 1
  while seen["select_" .. suffix] do -- a name that the script does not use, and so cannot shadow
    suffix = suffix + 1
  end
  local select_name = "select_" .. suffix
  local pieces, from = {"local " .. select_name .. " = select; "}, 1
  for _, edit in ipairs(edits) do
    local new = edit.owner.uses_dots and edit.owner.parameters > parameters_max and replacement(edit, select_name)
    if new then
      pieces[#pieces + 1] = sub(text, from, edit.at - 1) .. new
      from = edit.at + edit.length
    end
  end
  return concat(pieces) .. sub(text, from)
end
