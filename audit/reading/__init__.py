"""Trail reading: finds the trail files of a run, decodes and checks their records, and merges them in causal order."""
