"""Real-time driver: runs replicas as OS processes and exchanges UDP datagrams with them."""
