"""FTQueue as the broker of Celery: `Celery(broker="ftqueue://q0:7001,q1:7001,q2:7001")`. See docs/celery.md.

Only the scheme and its options are public. The modules, in the order in which a task passes them:

- `transport`: what kombu calls.
- `_options`: the broker's address and options.
- `_envelope`: a message as an item.
- `_broker`: single calls, such as a push.
- `_leases`: receiving, renewing and acking for one consumer. It runs in a process of its own, the agent.
- `_agent`: both ends of the connection to that process.
"""
