"""The options and value parsers that `start` and `proxy` share. The proxy must not import the server for them."""

import argparse
import re
from collections import Counter
from typing import Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from util.durations import milliseconds_of

MEGABYTES_MAX: Final = 1_000_000_000


def add_metrics_hosts(parser: argparse.ArgumentParser) -> None:
    """Add the option that allows host names in requests to `--metrics`."""
    parser.add_argument(
        "--metrics-hosts",
        metavar="A,B",
        type=_host_names,
        default=(),
        help="host names to allow in URLs of the --metrics server; a request without a login may otherwise use only "
        "an IP address or localhost",
    )


def _host_names(text: str) -> tuple[str, ...]:
    names = tuple(each.strip().lower().removesuffix(".") for each in text.split(",") if each.strip())
    for name in names:
        if not re.fullmatch(r"[a-z0-9_-]+(\.[a-z0-9_-]+)*", name):
            raise argparse.ArgumentTypeError(f"{name!r} is not a host name, such as ops.example.com, without a port")
    return names


def milliseconds(text: str) -> int:
    """Parse a duration to milliseconds, the unit of a bare number. Raises `argparse.ArgumentTypeError`."""
    if (found := milliseconds_of(text, "ms")) is None:
        raise argparse.ArgumentTypeError(f"{text!r} is not a duration, such as 750ms, 1.5s or 2m")
    return found


def megabytes(text: str) -> int:
    """Parse a whole number of megabytes, and return bytes. Raises `argparse.ArgumentTypeError`."""
    if not (text.isascii() and text.isdigit() and len(text) < len(str(MEGABYTES_MAX)) and int(text) > 0):
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive whole number of megabytes, such as 500")
    return int(text) * 1_000_000


def addresses(text: str) -> tuple[HostPort, ...]:
    """Parse a comma-separated address list. A duplicate raises ClusterError, since it is probably a typo."""
    found = HostPort.parse_list(text)
    for address, count in Counter(found).items():
        if count > 1:
            raise ClusterError(f"{address} is listed {count} times; each node needs its own address.")
    return found
