"""The cluster that people run: nodes as processes, with one address each, for clients and for one another."""
