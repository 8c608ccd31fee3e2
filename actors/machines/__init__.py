"""A user's state machine: its requests (`machine`), the JSON of its values (`values`) and its digest (`code`)."""
