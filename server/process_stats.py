"""Figures about the node's process and its clients for `INFO`, in Redis' names and units."""

import os
from collections.abc import Mapping
from typing import Final

from messages.ids import Instant
from util.systems import peak_memory_kb, resident_memory_kb


class InfoCounters:
    """A view of ever-growing counters that `CONFIG RESETSTAT` restarts, and the current rate of commands."""

    def __init__(self, at: Instant) -> None:
        self.commands_per_s = 0
        self._sample = at, 0
        self._baseline: Final[dict[str, int]] = {}

    def sample(self, at: Instant, commands: int) -> None:
        """Update `commands_per_s` from the total number of commands at time `at`."""
        (before, earlier), self._sample = self._sample, (at, commands)
        if at > before:
            self.commands_per_s = round(max(commands - earlier, 0) / (at - before))

    def reset(self, totals: Mapping[str, int]) -> None:
        """Count from these totals on."""
        self._baseline.update(totals)

    def since_reset(self, totals: Mapping[str, int]) -> dict[str, int]:
        """Return the growth of each total since the last reset."""
        return {name: total - self._baseline.get(name, 0) for name, total in totals.items()}


def cpu_info() -> dict[str, str]:
    """Return the CPU seconds of this process and of its finished child processes."""
    times = os.times()
    return {
        "used_cpu_sys": f"{times.system:.6f}",
        "used_cpu_user": f"{times.user:.6f}",
        "used_cpu_sys_children": f"{times.children_system:.6f}",
        "used_cpu_user_children": f"{times.children_user:.6f}",
    }


def memory_info(data_bytes: int, limit_bytes: int) -> dict[str, object]:
    """Return the size of the data, its limit and the resident memory, each in bytes and in readable form."""
    sizes = {"used_memory": data_bytes, "used_memory_peak_rss": peak_memory_kb() * 1024, "maxmemory": limit_bytes}
    if (resident_kb := resident_memory_kb()) is not None:
        sizes["used_memory_rss"] = resident_kb * 1024
        sizes["used_memory_peak_rss"] = max(sizes["used_memory_peak_rss"], resident_kb * 1024)  # the kernel's peak lags
    fields: dict[str, object] = {}
    for name, size in sizes.items():
        fields |= {name: size, f"{name}_human": _readable(size)}
    return fields


def _readable(size: int) -> str:
    for unit, power in (("T", 4), ("G", 3), ("M", 2), ("K", 1)):
        if size >= 1024**power:
            return f"{size / 1024**power:.2f}{unit}"
    return f"{size}B"
