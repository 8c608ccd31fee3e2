"""Code that only benchmarks use."""
