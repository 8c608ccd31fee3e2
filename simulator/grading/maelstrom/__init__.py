"""Grading of a node that speaks Maelstrom's protocol: JSON lines on stdin and stdout, with the workload `lin-kv`."""
