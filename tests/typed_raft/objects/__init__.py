"""Tests of replicated objects and of the embedded node."""
