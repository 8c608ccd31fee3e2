"""The commands that administer a node or the cluster: users, permissions, introspection and statistics."""
