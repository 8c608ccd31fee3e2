"""Scenarios that are made of one rare situation each."""
