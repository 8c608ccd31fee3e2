"""The health reports of nodes and clusters, and the verdicts that follow from them."""
