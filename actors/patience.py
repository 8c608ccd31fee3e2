"""Deprecated: the former name of `actors.payload_timeout`."""

from actors.payload_timeout import CHARACTERS_PER_S_MIN, DATAGRAM_CHARACTERS, excess_characters, extra_timeout_s

ORDINARY = DATAGRAM_CHARACTERS
SLOW_PER_S = CHARACTERS_PER_S_MIN
beyond_datagram = excess_characters
more_time_s = extra_timeout_s
