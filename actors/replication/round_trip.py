"""Round-trip time estimation for the retransmission timeout."""

from typing import Final

_GAIN: Final = 1 / 8
_VARIATION_GAIN: Final = 1 / 4


class RoundTrip:
    """A smoothed round-trip time and the retransmission timeout derived from it (RFC 6298, section 2).

    Every AppendEntries carries its send time and every reply echoes it, so no sample is ambiguous.
    """

    def __init__(self, *, timeout_min_s: float) -> None:
        self._timeout_min_s: Final = timeout_min_s
        self._smoothed_s: float | None = None
        self._variation_s = 0.0

    def sample(self, seconds: float) -> None:
        """Update the estimate with one measured round-trip time."""
        if self._smoothed_s is None:
            self._smoothed_s = seconds
            self._variation_s = seconds / 2
            return
        self._variation_s += _VARIATION_GAIN * (abs(self._smoothed_s - seconds) - self._variation_s)
        self._smoothed_s += _GAIN * (seconds - self._smoothed_s)

    @property
    def expected_s(self) -> float:
        """The smoothed round-trip time plus four deviations, in seconds. Twice the minimum timeout at first."""
        if self._smoothed_s is None:
            return 2 * self._timeout_min_s
        return self._smoothed_s + 4 * self._variation_s

    @property
    def timeout_s(self) -> float:
        """The retransmission timeout in seconds: `expected_s`, but at least the configured minimum."""
        return max(self._timeout_min_s, self.expected_s)
