"""`typed-raft node`: the program `node.py`, with the same order of its hello and its imports."""

import signal
import sys
from typing import Never

from node_process.link import say_hello
from util.installation import load_module
from util.lazy_imports import pause_gc, resume_gc
from util.program_name import needs_package


def main(arguments: list[str]) -> Never:
    """Run one replica until it is stopped."""
    if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:  # respect `nohup`
        signal.signal(signal.SIGHUP, signal.SIG_DFL)  # the command's KeyboardInterrupt would count as a crash
    link = say_hello(arguments, is_script=False)
    pause_gc()
    try:
        node = load_module("node")
    except ModuleNotFoundError as error:
        sys.stderr.write(f"{needs_package(error.name)}\n")
        sys.exit(2)
    resume_gc()
    raise SystemExit(node.main(arguments, link))
