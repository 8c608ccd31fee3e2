"""`python -m tests.parsers NAME PATH [FLAG ...]`: fuzz one parser with atheris. The flags are libFuzzer's.

`PATH` is the folder of its inputs, to which the seeds are added, or a file with one input to repeat.
"""

import re
import sys
from pathlib import Path
from random import Random

import atheris

_PACKAGES = {
    "admin": ["kvstore", "protocol", "server", "util"],
    "frames": ["messages", "protocol", "server"],
    "jsonl": ["typed_raft", "util"],
    "simulator": ["messages", "simulator", "trail"],
}
"""The packages whose coverage guides the fuzzer, if not those of the Redis protocol. Each delays the start."""

with atheris.instrument_imports(include=_PACKAGES.get(sys.argv[1], ["client_failover", "kvstore", "protocol"])):
    from tests.parsers.targets import TARGETS

_NUMBERS = [b"%d" % (sign * 2**bits + off) for bits in (0, 31, 53, 62, 63, 64) for sign in (1, -1) for off in (-1, 0)]
_NUMBERS += [b"9" * 400, b"9" * 5000, b"0" * 5000 + b"1", b"000001" * 800, b"1e308", b"1e999", b"-0.0", b"1e-400"]
_VALUES = [*_NUMBERS, b"null", b"true", b"[]", b"{}", b'""', b'"nan"', b'"\\ud800"', b'"\\uffff1"', b'"\xff"']
_NUMBER = re.compile(rb"[0-9]+")
_VALUE = re.compile(rb'"[^"]*"(?!:)|-?[0-9][0-9.]*|true|false|null|\[[^\[\]]*\]|\{[^{}]*\}')


def _mutate(data: bytes, size_max: int, seed: int) -> bytes:
    """Often replace a whole number or JSON value, because the decoders written in C report no coverage."""
    random = Random(seed)
    is_value = target.is_json and random.random() < 0.8
    found = list((_VALUE if is_value else _NUMBER).finditer(data)) if random.random() < 0.3 else []
    if not found:
        return atheris.Mutate(data, size_max)
    start, end = random.choice(found).span()
    new = random.choice(_NUMBERS)
    if is_value:
        depth = sys.getrecursionlimit() - random.randrange(-10, 20)
        nested, other = b"[" * depth + b"]" * depth, random.choice(found)[0]
        value = random.choice((new, random.choice(_VALUES), nested, other, b'"%b"' % new))
        new = data[start:end] + b',"other":' + value if random.random() < 0.2 else value
    return (data[:start] + new + data[end:])[:size_max]


def _add_seeds(inputs: Path) -> str:
    """Write the seeds, and a dictionary of their words. Return the flag that names the dictionary."""
    seeds, dictionary = target.seeds(), inputs.with_suffix(".words")
    for number, seed in enumerate(seeds):
        (inputs / f"seed-{number}").write_bytes(seed)
    words = sorted({word for seed in seeds for word in re.findall(rb"[\w-]{3,30}", seed)})
    dictionary.write_bytes(b"".join(b'"%b"\n' % word for word in words))
    return f"-dict={dictionary}"


target = TARGETS[sys.argv.pop(1)]
if (path := Path(sys.argv[1])).is_dir():
    sys.argv.append(_add_seeds(path))
atheris.Setup(sys.argv, target.check, custom_mutator=_mutate)
atheris.Fuzz()
