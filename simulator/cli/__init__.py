"""The `typed-raft simulate` command: argument parsing, running scenarios and progress display."""
