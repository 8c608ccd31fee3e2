"""The SQLite database: connections, the encoding of rows, and its write-ahead log."""
