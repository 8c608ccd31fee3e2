"""A node's monitoring output, compared with what the node does."""
