"""Messages between actors, replicas and clients: plain data without behaviour.

Each receiving actor has a module (`consensus`, `election_timer`, `gateway`, `log_store`, `replicator`, `socket_reader`,
`state_machine`, `store`), whose union `<Receiver>Message` lists everything that the actor handles. `timer` has the
timer expiry message, `wire` the messages that cross the network, and `codec` their JSON encoding.
"""
