"""Tests of the explanations of failed runs."""
