"""Who serves clients of the Redis protocol: the gateway speaks with them, the store works out what they ask."""
