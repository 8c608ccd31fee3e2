"""`SESSION`, by which a request executes exactly once. `docs/sessions.md` describes the protocol."""
