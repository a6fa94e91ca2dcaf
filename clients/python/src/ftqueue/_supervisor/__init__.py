"""The supervisor: a parent that makes all calls of a worker, and children that run its jobs.

The parent imports nothing of the application. So no job can block a renewal, and the parent knows each job that a crash
interrupts. Read `command`, `parent`, `pool`, `process` and `attempt` for its side, and `child` for the other.
"""
