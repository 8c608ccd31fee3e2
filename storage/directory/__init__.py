"""A data directory as a whole: its verification, its opening and its transactions."""
