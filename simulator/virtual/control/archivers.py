"""Two archivers that report to any node, an operator who forgets them, and the check that all nodes agree."""

from random import Random
from typing import Final

from protocol.archiving.archiver_table import Stored
from server.control.messages import ArchiverReported, ForgetArchivers
from simulator.virtual.control.facts import Facts

SAME_ARCHIVERS: Final = "all nodes keep their log for the archivers that report, and for none that was forgotten"

_ACTIVE, _RETIRED = "active", "retired"


class ArchiverWorkload:
    """After the faults, one archiver keeps reporting, and the operator forgets the other."""

    def __init__(self, facts: Facts, rng: Random) -> None:
        self._facts: Final = facts
        self._rng: Final = rng
        self._index = 0
        self._retired_at: float | None = None
        config = facts.world.run.config
        self._faults_until: Final = config.start_wait + config.lifetime
        facts.world.at(config.start_wait, self._step, None)

    @property
    def _is_retired(self) -> bool:
        """False again once a node has returned, because only that node may have had the archiver's last report."""
        return self._retired_at is not None and all(each.started_at < self._retired_at for each in self._facts.serving)

    def _step(self, _: None) -> None:
        facts, rng = self._facts, self._rng
        facts.world.at(facts.world.now + rng.uniform(0.3, 1.0), self._step, None)
        if not facts.serving:
            return
        node, name = rng.choice(facts.serving), _ACTIVE
        if facts.world.now < self._faults_until:
            self._index, name = self._index + 1, rng.choice((_ACTIVE, _RETIRED))
            if rng.random() < 0.2:
                node.to.archivers.tell(ForgetArchivers(ids=(name,)))
                return
        elif not self._is_retired and facts.lasts(1.0, "calm"):
            self._retired_at = facts.world.now
            node.to.archivers.tell(ForgetArchivers(ids=(_RETIRED,)))
            return
        stored, at = Stored(id=name, location=name, index=self._index), node.node.now()
        node.to.archivers.tell(ArchiverReported(stored=stored, coverage=None, archived_at=at, at=at))

    def missing(self) -> tuple[str, str] | None:
        """Return the rule and the lack, unless each node has stored the active archiver, and shows its age."""
        for node in self._facts.serving:
            known = {each.id: each.index for each in node.files.archivers.known}
            if not self._is_retired or known != {_ACTIVE: self._index}:
                return SAME_ARCHIVERS, f"{node.name} keeps its log for {known}"
            age_s = None if node.latest is None else node.latest.cluster.archive_age_s
            if age_s is None or age_s > 3:
                return SAME_ARCHIVERS, f"{node.name} shows the archive's age as {age_s}"
        return None
