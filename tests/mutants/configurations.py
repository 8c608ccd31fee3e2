"""Members that come and go in ways in which they must not (thesis §4)."""

from __future__ import annotations

from functools import partial
from typing import Final

from tests.mutants.mutant import Mutant

_ACTOR: Final = "actors/consensus/actor.py"
_CHANGES: Final = "actors/consensus/changes.py"
_CHANGING: Final = "actors/consensus/membership_change.py"
_CONFIGURATIONS: Final = "actors/consensus/configurations.py"
_FOLLOWERS: Final = "actors/consensus/followers.py"
_INSTALLING: Final = "actors/consensus/installing.py"
_LEADING: Final = "actors/consensus/leading.py"
_LEASE: Final = "actors/consensus/lease.py"
_MEMBERS: Final = "actors/consensus/members.py"
_MEMBERSHIP: Final = "actors/consensus/membership.py"
_UPGRADING: Final = "actors/consensus/upgrading.py"

_mutant: Final = partial(Mutant, of_members=True)

CONFIGURATIONS: Final = (
    _mutant(
        name="newcomer-votes-at-once",
        file=_MEMBERS,
        right='standings.get(node) != "voter"',
        wrong='standings.get(node) in {None, "learner"}',
        bug="A newcomer votes as soon as it has joined, though it has nothing of the log (thesis §4.2.1).",
        shows="Its log is needed for a majority, or its vote elects a leader that only it knows of.",
    ),
    _mutant(
        name="learner-counts-for-the-size",
        file=_MEMBERS,
        right="return len(self.peers) + 1 - len(self.voteless)",
        wrong="return len(self.peers) + 1",
        bug="More than half of all members are needed, of whom some have no vote.",
        shows="Newcomers that cannot be reached keep a cluster from electing anybody.",
    ),
    _mutant(
        name="configuration-counts-when-committed",
        file=_MEMBERSHIP,
        right="core, latest = self._core, self._core.log.configurations.latest\n",
        wrong="""\
core = self._core
        known = core.log.configurations._known
        latest = known[0][1] if known else None
""",
        bug="Members count from when their entry is committed, and not from when it is appended (thesis §4.1).",
        shows="A leader and its successor count by majorities that have nobody in common.",
    ),
    _mutant(
        name="configuration-not-rolled-back",
        file="actors/consensus/log.py",
        right="        self.configurations.truncate(after)\n",
        wrong="",
        bug="A change of members still counts when its entry was truncated (thesis §4.1).",
        shows="A leader crashes with a change that nobody else has, and follows another one.",
    ),
    _mutant(
        name="two-changes-at-once",
        file=_CHANGING,
        right="        if not self._membership.is_settled:\n",
        wrong="        if False:\n",
        bug="A change of members is appended although the one before it is not committed (thesis §4.1).",
        shows="Two of them together make majorities that have nobody in common.",
    ),
    _mutant(
        name="change-before-the-first-commit-of-the-term",
        file=_CHANGING,
        right="        if not self._leading.is_open:\n",
        wrong="        if False:\n",
        bug="A leader changes members before it has committed an entry of its own term (Ongaro's correction of 2015).",
        shows="It does not know of a change that an older leader is about to commit.",
    ),
    _mutant(
        name="old-majority-counts",
        file=_FOLLOWERS,
        right="                self._stored.setdefault(peer, LogIndex(0))\n",
        wrong="                pass\n",
        bug="Who has got a vote is not counted when a leader commits.",
        shows="Two of four are taken for a majority.",
    ),
    _mutant(
        name="removed-follower-counts",
        file=_FOLLOWERS,
        right="for known in (self._match, self._stored, self._matched_at, self._disks, self._taking):",
        wrong="for known in (self._match, self._matched_at, self._disks, self._taking):",
        bug="What a member had stored still counts when it was removed.",
        shows="Those who are left are no majority of all who ever were, and nothing is committed any more.",
    ),
    _mutant(
        name="removed-leader-counts-its-log",
        file=_FOLLOWERS,
        right="        if not self._leader_votes:\n",
        wrong="        if False:\n",
        bug="A leader that has removed itself is one of the majority that commits that (thesis §4.2.2).",
        shows="It commits with too few of the others, and is gone.",
    ),
    _mutant(
        name="removed-leader-leads-on",
        file=_CHANGING,
        right="            self._transfer.begin()\n",
        wrong="            pass\n",
        bug="A leader that was removed goes on leading (thesis §4.2.2).",
        shows="Nobody who belongs to the cluster ever leads it.",
    ),
    _mutant(
        name="learner-campaigns",
        file="actors/consensus/timeouts.py",
        right="        elif not core.members.is_voter and not self._may_be_needed:\n",
        wrong="        elif False:\n",
        bug="Who has no vote asks for those of others when it hears no leader.",
        shows="A learner, or one who was removed, is elected.",
    ),
    _mutant(
        name="who-removes-itself-never-campaigns",
        file="actors/consensus/timeouts.py",
        right=" and not self._may_be_needed:\n",
        wrong=":\n",
        bug="Who has removed itself asks for no votes, though nobody else has that entry (thesis §4.2.2).",
        shows="The other one of two has too short a log, and nobody ever leads again.",
    ),
    _mutant(
        name="names-are-given-again",
        file=_CHANGES,
        right="    return replace(configuration, members=left)\n",
        wrong="    return replace(configuration, members=left, next=min(configuration.next, int(node, 16)))\n",
        bug="Who joins gets the name of one who was removed.",
        shows="Two processes have the same name, and what one acknowledged counts for the other.",
    ),
    _mutant(
        name="member-replaced-in-one-step",
        file=_CHANGING,
        right="                yield voting(configuration, member.node)\n",
        wrong="""\
                wanted = voting(configuration, member.node)
                yield wanted if member.replaces is None else removed(wanted, member.replaces)
""",
        bug="The newcomer gets its vote in the entry that removes whom it replaces (thesis §4.1).",
        shows="Majorities before and behind that entry may have nobody in common.",
    ),
    _mutant(
        name="replaced-member-stays",
        file=_CHANGING,
        right='            if member.standing == "voter" and member.replaces is not None:\n',
        wrong="            if False:\n",
        bug="Who was replaced is never removed.",
        shows="A machine that is gone counts for every majority.",
    ),
    _mutant(
        name="newcomer-never-votes",
        file=_CHANGING,
        right="            since = self._keeps_up_since.get(member.node, core.now)\n",
        wrong="            since = core.now\n",
        bug="It is forgotten at each look since when a newcomer keeps up.",
        shows="A cluster of one grows, and bears the loss of nobody.",
    ),
    _mutant(
        name="newcomer-votes-before-it-has-the-log",
        file=_CHANGING,
        right="if self._is_reachable(peer) and followers.match_index(peer) >= self._last_index > 0",
        wrong="if True",
        bug="A newcomer gets its vote after a while, whether it answers or not (thesis §4.2.1).",
        shows="It cannot be reached, and with it the majority is lost.",
    ),
    _mutant(
        name="newcomer-is-sent-nothing",
        file=_LEADING,
        right="""\
                self._replicators[new].tell(lead(core))
                self.show(new)
""",
        wrong="                pass\n",
        bug="The replicator of a newcomer is not woken.",
        shows="It never hears of the leader.",
    ),
    _mutant(
        name="unknown-leader-not-followed",
        file=_ACTOR,
        right="if not is_member and (core.configuration is None or not isinstance(message, FromAnybody)):",
        wrong="if not is_member:",
        bug="A replica listens to nobody of whom its own log says nothing (thesis §4.1).",
        shows="Who joins knows nobody, and never hears of anybody.",
    ),
    _mutant(
        name="follower-does-not-adopt",
        file=_ACTOR,
        right="""\
        committable = self._following.append(message)
        self._membership.adopt()
""",
        wrong="        committable = self._following.append(message)\n",
        bug="Only the leader counts by a change of members.",
        shows="A follower is elected by the majority of former members.",
    ),
    _mutant(
        name="restart-forgets-the-members",
        file=_ACTOR,
        right="""\
            self._disk_identity.restore(message)
        self._membership.restore()
""",
        wrong="            self._disk_identity.restore(message)\n",
        bug="A process that starts again counts by the members with which its node began.",
        shows="A founder of a cluster of one is restarted, and elects itself.",
    ),
    _mutant(
        name="snapshot-of-a-leader-has-no-members",
        file=_INSTALLING,
        right="        taken.configuration = configuration_in(message.records) or taken.configuration\n",
        wrong="",
        bug="Who takes a leader's snapshot does not look for the members in it.",
        shows="A newcomer gets no vote, for it does not know that it belongs to the cluster.",
    ),
    _mutant(
        name="own-snapshot-has-no-members",
        file=_INSTALLING,
        right="""\
        self._restored_configuration = configuration_in(chunk.records) or self._restored_configuration
""",
        wrong="",
        bug="Who starts again does not look for the members in its snapshot.",
        shows="It counts by those that its directory had noted, or had begun with.",
    ),
    _mutant(
        name="snapshot-written-without-members",
        file="kvstore/store/state.py",
        right="*self._changed_terms, *self._changed_members, ",
        wrong="*self._changed_terms, ",
        bug="A change of members is not part of the snapshot.",
        shows="The entry is dropped, and nobody who takes the snapshot hears of it.",
    ),
    _mutant(
        name="committed-configuration-forgotten-too-soon",
        file=_CONFIGURATIONS,
        right="        while len(self._known) > 1 and self._known[1][0] <= index:\n",
        wrong="        while len(self._known) > 1:\n",
        bug="With every commit, all configurations but the latest are forgotten, though that is not committed yet.",
        shows="It is truncated, and there is none to go back to.",
    ),
    _mutant(
        name="change-swallows-a-batch",
        file="kvstore/store/actor.py",
        right="                self._leading.overtaken(records.last_applied)\n",
        wrong="                pass\n",
        bug="A store takes the entry of a change of members for the batch that it had proposed for that place.",
        shows="Clients are told that something was done, and it never was.",
    ),
    _mutant(
        name="overtaken-batch-in-reverse",
        file="kvstore/store/leader.py",
        right="self._waiting.put_back(self._roll_back(self._in_flight[1]))",
        wrong="self._waiting.put_back(self._roll_back(self._in_flight[1])[::-1])",
        bug="What a change of members has overtaken is worked out anew from the last request to the first.",
        shows="A client sends several commands at once, and they take effect in another order.",
    ),
    _mutant(
        name="overtaken-batch-is-lost",
        file="kvstore/store/leader.py",
        right="""\
            self._waiting.put_back(self._roll_back(self._in_flight[1]))
""",
        wrong="",
        bug="What a change of members has overtaken is forgotten.",
        shows="Its clients wait for nothing.",
    ),
    _mutant(
        name="members-elected-by-those-who-left",
        file="actors/consensus/election.py",
        right="        self._ballot = Ballot(cluster_size=self._core.members.size)\n",
        wrong="""\
        known = self._core.log.configurations._known
        size = sum(each.standing == "voter" for each in known[0][1].members) if known else self._core.members.size
        self._ballot = Ballot(cluster_size=size)
""",
        bug="A candidate needs the majority of the members before the latest change.",
        shows="It is elected by two of four.",
    ),
    _mutant(
        name="lease-of-former-members",
        file=_LEASE,
        right="        self._confirmed = {peer: known.get(peer, _NEVER) for peer in members.voting_peers}\n",
        wrong="""\
        kept = {peer: known.get(peer, _NEVER) for peer in members.voting_peers if peer in self._confirmed}
        self._confirmed = kept or {peer: known.get(peer, _NEVER) for peer in members.voting_peers}
""",
        bug="Who has got a vote since the leader was elected is not asked whether it still leads (thesis §6.4).",
        shows="Cut off with a minority, it goes on reading.",
    ),
    _mutant(
        name="promoted-learner-stays-a-learner",
        file=_CHANGES,
        right='    return _with(configuration, replace(known, standing="newcomer"))\n',
        wrong="    return _with(configuration, known)\n",
        bug="A learner that is promoted is put into the log as it was, each time that it is asked for.",
        shows="Whoever asks for it waits for ever.",
    ),
    _mutant(
        name="follower-changes-members",
        file=_CHANGING,
        right="        if self._core.role is not Role.LEADER or configuration is None:\n",
        wrong="        if configuration is None:\n",
        bug="Whoever is asked for other members puts them into its log, whether it leads or not.",
        shows="Two logs have different entries at the same place.",
    ),
    _mutant(
        name="snapshot-keeps-the-old-members",
        file=_CONFIGURATIONS,
        right="            self._known[:] = [(last_included, configuration)]\n",
        wrong="            pass\n",
        bug="The members in a snapshot do not take the place of those that were known.",
        shows="A follower that lagged behind counts by who belonged long ago.",
    ),
    _mutant(
        name="upgrade-without-those-who-are-away",
        file=_UPGRADING,
        right="self._known.get(member.node, 0)",
        wrong="self._known.get(member.node, core.knows)",
        bug="The version is raised without the answer of a member that cannot be asked.",
        shows="It comes back with the older release, and cannot read the log.",
    ),
    _mutant(
        name="upgrade-asks-voters-only",
        file=_UPGRADING,
        right="for member in configuration.members:",
        wrong='for member in [each for each in configuration.members if each.standing == "voter"]:',
        bug="The version is raised when all who vote know it, whatever learners and newcomers know.",
        shows="Those can take nothing of the log any more.",
    ),
    _mutant(
        name="older-newcomer-joins",
        file=_CHANGES,
        right="    if wrong := outdated(change.address, change.knows, version_of(configuration)):\n",
        wrong="    if wrong := None:\n",
        bug="Nobody asks a newcomer whether it knows the version that the cluster is at.",
        shows="It joins, and can take nothing of the log.",
    ),
    _mutant(
        name="join-forgets-the-version",
        file=_CHANGES,
        right="    return replace(configuration, members=(*configuration.members, new), next=configuration.next + 1)\n",
        wrong="    return Configuration(members=(*configuration.members, new), next=configuration.next + 1)\n",
        bug="Who joins is put into a configuration that is made anew, which says no version.",
        shows="The version falls, so that older releases would be let in again.",
    ),
)
