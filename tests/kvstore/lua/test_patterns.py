"""Lua patterns give the same results in our interruptible matcher as in Lua's C implementation."""

from pathlib import Path

from hypothesis import given, settings
from hypothesis import strategies as st
from lupa import lua51

import kvstore.lua
from tests.sizes import sized

RUNTIME = lua51.LuaRuntime(encoding="latin-1", source_encoding="latin-1")
HOUSE = RUNTIME.table_from({"spend": lambda _: None, "named": None})
RUNTIME.execute(Path(kvstore.lua.__file__).with_name("patterns.lua").read_text("latin-1"), HOUSE)
BOTH = RUNTIME.execute(
    """
    local slow = ...
    local function told(fine, ...)
      local parts = {tostring(fine)}
      for at = 1, select('#', ...) do
        local part = select(at, ...)
        parts[at + 1] = type(part) .. ' ' .. tostring(part):gsub('^%[string.-%]:%d+: ', '')
      end
      return table.concat(parts, '|')
    end
    local function each(search, text, pattern)
      local found = {}
      for one, two in search(text, pattern) do found[#found + 1] = tostring(one) .. ' ' .. tostring(two) end
      return table.concat(found, '|')
    end
    return function(name, ...)
      if name == 'gmatch' then
        return told(pcall(each, string.gmatch, ...)), told(pcall(each, slow.gmatch, ...))
      end
      return told(pcall(string[name], ...)), told(pcall(slow[name], ...))
    end
""",
    HOUSE["slow_patterns"],
)

TEXTS = st.lists(st.sampled_from([*"ab1 ()]-", "ab", "\0"]), max_size=9).map("".join)
PATTERNS = st.lists(
    st.sampled_from(
        [
            *"ab.%*+-?[]^$()1\0",
            *("%a", "%d", "%b()", "%f[%a]", "[ab]", "[^a]", "[a-b]", "(a*)", "(.-)", "%1", "()", "%w+", "[]a]", "%)"),
        ]
    ),
    max_size=6,
).map("".join)


@settings(max_examples=sized(2000), deadline=None)
@given(
    name=st.sampled_from(["find", "match", "gmatch", "gsub"]),
    text=TEXTS,
    pattern=PATTERNS,
    by=st.sampled_from(["<%0>", "%1x", "", "%%"]),
    number=st.none() | st.integers(-9, 9),
)
def test_interruptible_lua_pattern_matching_agrees_with_the_c_implementation(
    name: str, text: str, pattern: str, by: str, number: int | None
) -> None:
    arguments = [text, pattern, *([by] if name == "gsub" else []), *([] if number is None else [number])]
    of_c, ours = BOTH(name, *arguments[: 2 if name == "gmatch" else None])
    assert ours == of_c
