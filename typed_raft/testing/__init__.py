"""Tools for tests: a local cluster of real nodes. See `docs/python.md`.

Only the names in `__all__` are public; the submodules are internal. Each name is imported when it is first used.
"""

from typing import TYPE_CHECKING

from util.lazy_imports import lazy_attributes

__all__ = ["LocalCluster", "LocalClusterError", "LocalNode"]

if TYPE_CHECKING:
    from typed_raft.testing.cluster import LocalCluster, LocalClusterError, LocalNode
else:
    __getattr__ = lazy_attributes(
        __name__, {"typed_raft.testing.cluster": ("LocalCluster", "LocalClusterError", "LocalNode")}
    )
