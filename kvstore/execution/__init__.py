"""The environment of a command handler: its context, the errors it may raise, and shared argument parsers."""
