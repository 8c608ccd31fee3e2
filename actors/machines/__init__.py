"""A user's state machine: its requests (`machine`), its JSON (`values`, `snapshots`) and its digest (`code`)."""
