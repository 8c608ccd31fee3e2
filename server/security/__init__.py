"""Credentials: the cluster's own certificate authority, certificate renewal, and invitations."""
