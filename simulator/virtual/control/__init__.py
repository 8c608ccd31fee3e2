"""The control actors of virtual nodes (`redis.control`): their surroundings, their workloads and their checks."""
