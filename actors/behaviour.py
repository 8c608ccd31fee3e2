"""The behaviours that earlier releases lacked. A node has all of them; the replay of an older trail turns some off."""

from dataclasses import dataclass
from typing import Final

from actors.settings import Settings


@dataclass(frozen=True, slots=True, kw_only=True)
class Behaviour:
    """One switch for each change of behaviour that the replay of an older trail would notice."""

    # --- since 0.8.0 (`Settings.direct_appends` is 0) ----------------------------------------------------------

    appends_through_replicators: bool
    """Consensus sends no AppendEntries itself."""

    # --- since 0.9.0 (`Settings.fast_searches`, `Settings.withdrawals`) ----------------------------------------

    fills_scan_pages: bool
    """A scan with a filter goes on until its page is full."""
    shortens_searches: bool
    """Searches in lists and `ZINTERCARD` count less work, which decides where a batch ends."""
    withdraws_requests: bool
    """The pop or script of a client that has timed out is cancelled."""

    # --- since 0.10.0 or later (`Settings.rules_of_0_10`) ------------------------------------------------------

    executes_abandoned_scripts: bool
    """The script of a client that has timed out still executes, unless its reply would carry data away."""
    counts_wait_for_login: bool
    """The wait for the confirmation of a login counts towards the timeout of a first pop or script."""
    holds_entries_that_take_data: bool
    """A long script's entry is held if its reply carries data away and, under a short time limit, is large."""
    skips_tick_of_held_script: bool
    """The tick in which a script has run does not count towards the hold of its entry."""
    paces_out_of_time_errors: bool
    """The error of a script that is out of time is delayed; in a session, only if its previous request was too."""
    adapts_lua_functions: bool
    """The functions of the Lua sandbox convert their arguments as C does, and leave more searches to C."""
    counts_net_growth: bool
    """The hard memory limit judges by the change in the data's own count of bytes, which includes a set's members."""
    restores_large_values: bool
    """`RESTORE` accepts every value that a script can store."""
    inlines_batched_writes: bool
    """A collection stays small however many members a batch has added and removed."""
    refuses_outvoted_snapshots: bool
    """A node installs no snapshot from a peer whose data was outvoted."""
    infers_missed_verdicts: bool
    """A node learns from its peers' reports that its own data was outvoted."""
    holds_snapshots_after_removal: bool
    """A leader that removes itself still decides which peers may get its snapshot."""
    reports_missing_majority: bool
    """A node's report says whether it waits for a majority."""
    waits_for_leader_contact: bool
    """A node is ready only after it has been in contact with a leader for a moment."""
    expects_fresh_reports: bool
    """A peer that has restarted or is not connected counts as silent until it sends a report."""
    draws_independently: bool
    """All batches of a store share one random generator, which also seeds each script."""
    reads_clock_per_request: bool
    """Each script, transaction, method and `TIME` begins with a reading of the port `clock`."""


def behaviour_of(settings: Settings) -> Behaviour:
    """Return the behaviour of the release that has recorded these settings."""
    searches, since_0_10 = bool(settings.fast_searches), bool(settings.rules_of_0_10)
    return Behaviour(
        appends_through_replicators=not settings.direct_appends,
        fills_scan_pages=searches,
        shortens_searches=searches,
        withdraws_requests=bool(settings.withdrawals),
        executes_abandoned_scripts=since_0_10,
        counts_wait_for_login=since_0_10,
        holds_entries_that_take_data=since_0_10,
        skips_tick_of_held_script=since_0_10,
        paces_out_of_time_errors=since_0_10,
        adapts_lua_functions=since_0_10,
        counts_net_growth=since_0_10,
        restores_large_values=since_0_10,
        inlines_batched_writes=since_0_10,
        refuses_outvoted_snapshots=since_0_10,
        infers_missed_verdicts=since_0_10,
        holds_snapshots_after_removal=since_0_10,
        reports_missing_majority=since_0_10,
        waits_for_leader_contact=since_0_10,
        expects_fresh_reports=since_0_10,
        draws_independently=since_0_10,
        reads_clock_per_request=since_0_10,
    )


CURRENT: Final = behaviour_of(Settings.of_profile("cluster"))
"""The behaviour of every running node."""
