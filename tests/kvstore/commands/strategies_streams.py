"""Generated stream commands, with all options and with invalid arguments.

A line is a template: a word that is a key of `_CHOICES` is replaced by one of its alternatives, which may be empty.
"""

from random import Random

from tests.kvstore.commands.reference import VERSION

_CHOICES = {
    "<key>": "s|s|s|s|s|s|s|t|t|text|none",
    "<group>": "g|g|g|g|g|streams|1:g",
    "<consumer>": "ann|ann|bob|bob|streams|\xff",
    "<ms>": "0|1|2|3|4|5|6|7",
    "<id>": "<ms>|<ms>|<ms>-0|<ms>-0|<ms>-0|<ms>-1|<ms>-1|<ms>-2|<ms>-<ms>",
    "<new>": "<ms>-*|<ms>-*|<ms>-*|7-*|7-*|<id>",
    "<start>": "-|-|-|<id>|(<id>",
    "<end>": "+|+|+|<id>|(<id>",
    "<n>": "0|1|1|2|2|3|5|100",
    "<count>": "||COUNT <n>|count <n>",
    "<idle>": "0|0|0|0|-1|500000|99999999999999",
    "<fields>": "f v|f v|a 1 b 2|a 1 a \r\n\xff",
    "<trim>": "MAXLEN <n>|maxlen = <n>|MINID <id>|MINID = <id>",
    "<rough>": "MAXLEN ~ 1000|MAXLEN ~ 0|MAXLEN ~ 0 LIMIT 0|MINID ~ 0 LIMIT 5|MINID ~ 9|MAXLEN 1 LIMIT 1|LIMIT <n>",
    "<add>": "|||||||||NOMKSTREAM|<trim>|NOMKSTREAM <trim>|<rough>",
    "<position>": "0|0|$|<id>",
    "<read>": "|||ENTRIESREAD 0|ENTRIESREAD <n>|ENTRIESREAD -1",
    "<from>": ">|>|>|0|<id>",
    "<claim>": "|||FORCE|JUSTID|IDLE 1000000|TIME 1000|TIME 99999999999999|RETRYCOUNT <n>|LASTID <id>",
    "<setid>": "|ENTRIESADDED <n>|MAXDELETEDID <id>",
    "<noack>": "|||NOACK",
    "<justid>": "|JUSTID",
    "<owner>": "|<consumer>",
    "<full>": "|FULL|full COUNT <n>",
}
_LINES = (
    *["XADD <key> <add> <new> <fields>"] * 8,
    "XRANGE <key> <start> <end> <count>",
    "XREVRANGE <key> <end> <start> <count>",
    "XLEN <key>",
    "XDEL <key> <id> <id>",
    "XTRIM <key> <trim>",
    "XTRIM <key> <rough>",
    "XSETID <key> <id> <setid> <setid>",
    "XREAD <count> STREAMS <key> <position>",
    "XREAD <count> streams <key> <key> <position> <position>",
    "XGROUP CREATE <key> <group> <position> <read>",
    "XGROUP CREATE <key> <group> <position> MKSTREAM <read>",
    "XGROUP SETID <key> <group> <position> <read>",
    "XGROUP CREATECONSUMER <key> <group> <consumer>",
    "XGROUP DELCONSUMER <key> <group> <consumer>",
    *["XREADGROUP GROUP <group> <consumer> <count> <noack> STREAMS <key> <from>"] * 4,
    "XREADGROUP <count> GROUP <group> <consumer> STREAMS <key> <key> <from> <from>",
    "XACK <key> <group> <id> <id>",
    "XPENDING <key> <group>",
    "XPENDING <key> <group> <start> <end> <n> <owner>",
    "XPENDING <key> <group> IDLE <idle> <start> <end> <n> <owner>",
    *["XCLAIM <key> <group> <consumer> <idle> <id> <id> <claim> <claim>"] * 2,
    *["XAUTOCLAIM <key> <group> <consumer> <idle> <start> <count> <justid>"] * 2,
    *["XINFO STREAM <key> <full>"] * 2,
    "XINFO GROUPS <key>",
    "XINFO CONSUMERS <key> <group>",
)
_RARE = (
    *("XGROUP DESTROY <key> <group>", "DEL <key>", "TYPE <key>", "COPY s t REPLACE", "RENAME t s", "EXPIRE s 9000"),
    *("OBJECT ENCODING s", "LLEN s", "SCAN 0 TYPE stream"),
)
_LARGEST = "18446744073709551615"
_ODD_WORDS = (
    *("", "x", "-1", "-2", "-", "+", "$", ">", "(", "(-", "(0-0", "~", "=", "1-", "1-2-3", "01-+2", " 1", "1.5"),
    *(_LARGEST, f"{_LARGEST}-{_LARGEST}", f"({_LARGEST}-{_LARGEST}", f"7-{_LARGEST}", "18446744073709551616", "1-*"),
    *("COUNT", "STREAMS", "NOACK", "GROUP", "MAXLEN", "MKSTREAM", "IDLE", "9223372036854775807"),
)
PRELUDE = [("SET", "text", "v"), ("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")]


def _expand(text: str, random: Random) -> str:
    while (start := text.find("<")) >= 0:
        name = text[start : text.index(">", start) + 1]
        text = text.replace(name, random.choice(_CHOICES[name].split("|")), 1)
    return text


def stream_command(random: Random) -> tuple[str, ...]:
    """One command. One in five has an argument replaced, added or removed."""
    line = random.choice(_RARE if random.random() < 0.04 else _LINES)
    words = [word for word in _expand(line, random).split(" ") if word]
    if line.startswith("X") and random.random() < 0.2:
        at = random.randrange(1, len(words) + 1)
        words[at : at + random.randrange(2)] = random.sample(_ODD_WORDS, random.randrange(2))
    if words[0] == "XREAD":  # Redis 7.2 rejects the ID `+`
        words = ["-" if word == "+" else word for word in words]
    return tuple(words)


def generated(random: Random, count: int) -> list[tuple[str, ...]]:
    """Commands for an empty server.

    Redis 7.0 creates a consumer only when it gets an entry, so there each command that names one is preceded by its
    creation.
    """
    calls = [*PRELUDE]
    for words in (stream_command(random) for _ in range(count)):
        if VERSION < (7, 2) and words[0] in {"XCLAIM", "XAUTOCLAIM"}:
            calls.append(("XGROUP", "CREATECONSUMER", *words[1:4]))
        elif VERSION < (7, 2) and words[0] == "XREADGROUP" and "GROUP" in words:
            names = words[words.index("GROUP") + 1 :][:2]
            calls += [("XGROUP", "CREATECONSUMER", key, *names) for key in ("s", "t", "none")]
        calls.append(words)
    return calls
