"""Commands that inspect a replica's data directory (not its trail) and check its integrity."""
