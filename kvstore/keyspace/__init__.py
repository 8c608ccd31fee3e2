"""The committed data: databases, collections, the expiry index, and their encoding as records.

Each hash field and each set member is a record of its own (`kvstore/keyspace/records.py`). Its name contains the ID of
its collection, not the collection's key. So deleting, expiring or renaming a key changes only one record, and the
members of a deleted collection are freed later.

Each record costs memory and time, so a small collection keeps its members in its key's record
(`kvstore/keyspace/inline_collections.py`), unless it is a stream.
"""
