"""Stream commands: entries, consumer groups and blocking reads."""
