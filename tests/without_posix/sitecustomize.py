"""With this folder on `PYTHONPATH`, Python lacks the modules and functions that it lacks on Windows.

The standard library is imported first, because on this system it needs them itself.
"""

import asyncio  # noqa: F401
import concurrent.futures.process  # noqa: F401
import getpass  # noqa: F401
import multiprocessing.resource_tracker
import os
import select
import signal
import sys
import sysconfig
import time

MISSING = {
    os: "nice sysconf pread pwrite wait4 killpg sched_getaffinity getloadavg getuid posix_fadvise fork statvfs "
    "forkpty posix_spawn",
    select: "epoll",
    signal: "SIGHUP SIGKILL SIGSTOP SIGCONT SIGPIPE SIGXFSZ pthread_sigmask sigwait setitimer alarm",
    time: "clock_gettime clock_gettime_ns pthread_getcpuclockid CLOCK_MONOTONIC CLOCK_BOOTTIME",
}

sysconfig.get_config_vars()  # its module of data is named after the real platform
multiprocessing.resource_tracker._HAVE_SIGMASK = False
os.process_cpu_count = os.cpu_count  # as where `sched_getaffinity` is missing
for module, names in MISSING.items():
    for name in names.split():
        if hasattr(module, name):
            delattr(module, name)
sys.modules.update(dict.fromkeys(("fcntl", "resource", "termios")))
sys.platform = "without-posix"
