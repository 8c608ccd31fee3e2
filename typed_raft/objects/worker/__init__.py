"""The process in which a node runs methods, and the node's side of it.

A worker may take up to 40 s to import the classes. After a crash or a timeout, the node starts a new worker from its
copy of your source, but not of extension modules or data files, so restart the node after you upgrade a package.

The methods of a replicated object run in a separate *worker* process of the leader, and the store puts their writes
into the log. A thread would not do: it cannot be stopped reliably, and if it crashed the node, it would crash each new
leader too.
"""
