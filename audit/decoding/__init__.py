"""Decoding of record payloads into typed messages and datagrams, and matching of sends with receipts."""
