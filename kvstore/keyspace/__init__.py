"""The committed data: databases, collections, the expiry index, and their encoding as records."""
