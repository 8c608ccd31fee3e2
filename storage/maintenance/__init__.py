"""The detection and repair of damaged or lost files."""
