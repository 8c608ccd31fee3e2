"""Redis' RDB format, in which files and `DUMP` payloads hold values: a parser for untrusted input, and a writer."""
