"""What is seen of a node, held against what it does."""
