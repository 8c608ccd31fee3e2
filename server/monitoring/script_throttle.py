"""The throttling of scripts that keep exceeding a limit. Queue libraries send such a script again for ever.

Each abort puts the script and its first key into debt. Until time has repaid that, further calls get only a short
*trial*, so those with little work still finish. Failed trials use up a credit, which grows back slowly.
Throttled scripts repay their debts one after the other, so together they take no more time than one.
"""

import math
from collections.abc import Hashable
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Final

from kvstore.lua.supervisor import Allowance, ScriptCall

DEBT_FACTOR: Final = 6
"""Seconds of debt for each second of an aborted call. It is more than five, because some work is not measured."""

CREDIT_RATE: Final = 1 / 40
"""The share of time for failed trials. It is well below the share that `DEBT_FACTOR` allows, so every debt ends."""

TRIAL_MIN_S: Final = 0.01
FORGET_S: Final = 600.0
REPORT_S: Final = 60.0
"""Seconds after the end of a debt for which its script is remembered, and for which it is reported."""

NEW_KEYS_MAX: Final = 4
"""Number of first keys with aborts from which a script is throttled for all keys: its first key may name a job."""

ACCOUNTS_MAX: Final = 100
VARIANTS_MAX: Final = 16
_WORDS_MAX: Final = 32

_THROTTLED: Final = (
    "ERR script changed nothing: it has repeatedly exceeded its {} limit, so it is throttled to a fifth of the store's "
    "time; for at least {} s, only calls with little work can finish"
)


@dataclass(slots=True)
class _Account:
    """The recent aborts of a script with one first key, or the first abort with each key."""

    first: tuple[tuple[int, int], ...]
    """The fingerprint of the first aborted call."""
    aborts_max: int
    name: str = ""
    limit: str = ""
    aborts: int = 0
    has_varied: bool = False
    """True if a call with other keys or arguments than the first was aborted too."""
    debt_until: float = -math.inf
    credit_full_at: dict[Hashable, float] = field(default_factory=dict)

    def variant(self, call: ScriptCall) -> Hashable:
        """Return where a call differs from the first. Each variant has its own credit.

        A retry loop always differs in the same places, such as a timestamp. So it cannot use up the credit of a call
        with a smaller count, or of another operation of the same script.
        """
        variant = tuple(own and own != first and own[1] for own, first in zip_longest(_fingerprint(call), self.first))
        return variant if variant in self.credit_full_at or len(self.credit_full_at) < VARIANTS_MAX else None

    def is_throttled(self, at: float) -> bool:
        return self.aborts >= self.aborts_max and at < self.debt_until


class ScriptThrottle:
    """The debts of a node's scripts. All times are monotonic."""

    def __init__(self, time_limit_s: float) -> None:
        self._credit_max_s: Final = min(time_limit_s / 2, 1.0)
        self._accounts: Final[dict[Hashable, _Account]] = {}

    def trial(self, call: ScriptCall, at: float, left_s: float) -> Allowance | None:
        """Return the allowance of a throttled call, which is at most `left_s`; None if it is not throttled."""
        if not self._accounts:
            return None
        account = self._accounts.get(_own_key(call)) or self._accounts.get(_shared_key(call))
        if account is None or not account.is_throttled(at):
            return None
        if not account.has_varied and _fingerprint(call)[1:] != account.first[1:]:
            return None
        used_s = max(account.credit_full_at.get(account.variant(call), at) - at, 0) * CREDIT_RATE
        trial_s = (self._credit_max_s - used_s) / 3
        error = _THROTTLED.format(account.limit, math.ceil(account.debt_until - at))
        return Allowance(seconds_max=min(trial_s, left_s) if trial_s >= TRIAL_MIN_S else 0, error=error)

    def charge(self, call: ScriptCall, began: float, seconds: float, *, name: str, limit: str, is_trial: bool) -> int:
        """Charge a call that has exceeded `limit`. Return the number of recent aborts with its script and first key."""
        accounts, fingerprint = self._accounts, _fingerprint(call)
        for old in [key for key, each in accounts.items() if began > each.debt_until + FORGET_S]:
            del accounts[old]
        own = _own_key(call)
        charged = {own: 2} if own in accounts else {_shared_key(call): NEW_KEYS_MAX, own: 2}
        others = [each for key, each in accounts.items() if key not in charged and each.is_throttled(began)]
        for each in others if is_trial else ():
            each.debt_until += DEBT_FACTOR * seconds
        for key, aborts_max in charged.items():
            account = accounts[key] = accounts.pop(key, _Account(fingerprint, aborts_max))
            account.name, account.limit = name, limit
            account.aborts += 1
            account.has_varied |= fingerprint[1:] != account.first[1:]
            ahead = [each.debt_until for each in others if account.aborts >= aborts_max and not is_trial]
            account.debt_until = max(account.debt_until, began, *ahead) + DEBT_FACTOR * seconds
            if is_trial:
                variant = account.variant(call)
                full_at = {variant: began} | {each: at for each, at in account.credit_full_at.items() if at > began}
                full_at[variant] += seconds * len(full_at) * (1 + len(others)) / CREDIT_RATE
                account.credit_full_at = full_at
        while len(accounts) > ACCOUNTS_MAX:
            del accounts[next(iter(accounts))]
        return accounts[own].aborts

    def repeated(self, at: float) -> tuple[str, ...]:
        """Describe up to three scripts that were aborted repeatedly. Any thread may call this."""
        recent = [each for each in self._accounts.copy().values() if each.is_throttled(at - REPORT_S)]
        return tuple(sorted({f"{each.name} ({each.limit} limit)" for each in recent[-3:]}))


def _shared_key(call: ScriptCall) -> Hashable:
    return call.digest, call.function


def _own_key(call: ScriptCall) -> Hashable:
    return call.digest, call.function, call.db, hash(call.keys[:1])


def _fingerprint(call: ScriptCall) -> tuple[tuple[int, int], ...]:
    """Return a hash and a magnitude for the client, for each leading key or argument, and for the remaining ones."""
    words = call.keys + call.arguments
    leading = ((hash(word), len(word) if word.isdigit() else -1) for word in words[:_WORDS_MAX])
    return (hash(call.caller and call.caller.origin), -1), *leading, (hash(words[_WORDS_MAX:]), len(str(len(words))))
