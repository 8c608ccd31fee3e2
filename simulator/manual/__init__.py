"""A run that its caller drives, one request or fault at a time, in virtual time or with real processes."""
