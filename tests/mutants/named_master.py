"""Bugs in the choice of the master that Sentinel and Cluster clients are sent to."""

from typing import Final

from tests.mutants.mutant import Mutant

NAMED_MASTER: Final = (
    Mutant(
        name="gateway-gets-no-topology",
        file="server/control/master.py",
        right="            self._gateway.tell(changed)\n",
        wrong="            pass\n",
        bug="The gateway is not told of the master.",
        shows="No node names one.",
        situation="health",
    ),
    Mutant(
        name="master-ignores-its-shutdown",
        file="server/control/master.py",
        right="            policy.stop()\n",
        wrong="            pass\n",
        bug="A node that shuts down stays a candidate.",
        shows="It names itself until it exits.",
        situation="different_data",
    ),
    Mutant(
        name="master-actor-never-waits",
        file="server/control/master.py",
        right="is_waiting = policy.is_waiting or nomination != before",
        wrong="is_waiting = False",
        bug="The actor gets observations only when they change.",
        shows="Its timeouts never end, so a node that is down stays up.",
        situation="health",
    ),
    Mutant(
        name="nominations-are-not-adopted",
        file="server/failover_master.py",
        right="                self._adopt(report.nomination)\n",
        wrong="                pass\n",
        bug="A node ignores its peers' nominations.",
        shows="A node that restarts names another master than the others.",
        situation="health",
    ),
    Mutant(
        name="failed-master-is-not-replaced",
        file="server/failover_master.py",
        right="        return PAUSE_S if self._may_pause else DOWN_AFTER_S\n",
        wrong="        return None\n",
        bug="A master is replaced only when its connections close.",
        shows="Clients are sent to a paused node.",
        situation="health",
    ),
    Mutant(
        name="node-without-a-majority-names-a-master",
        file="server/failover.py",
        right="each.node == named and me.is_up), None)",
        wrong="each.node == named), None)",
        bug="A node names a master although it has no majority.",
        shows="Its clients stay on the wrong side of a partition.",
        situation="health",
    ),
    Mutant(
        name="clients-stay-without-a-majority",
        file="server/failover.py",
        right='            return "except_readonly"\n',
        wrong='            return "none"\n',
        bug="A node that has lost its majority keeps its clients.",
        shows="They get errors although the other nodes serve.",
        situation="health",
    ),
)
