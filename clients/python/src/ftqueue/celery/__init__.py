"""FTQueue as the broker of Celery: `Celery(broker="ftqueue://q0:7001,q1:7001,q2:7001")`. See docs/reference/celery.md.

Only the scheme and its options are public. The modules, in the order in which a task passes them:

- `transport`: what kombu calls.
- `_options`: the broker's address and options.
- `_probe`: whether some replica listens.
- `_late_acks`: a worker's defaults, so that a crash loses no task.
- `_routing`, `_names`: which queues or topics get a message, and their names in the cluster.
- `_envelope`: a message as an item.
- `_broker`: single calls, such as a push.
- `_agent`: the child process that makes the calls of consumers, and the lines to it.
- `_service`: what the agent does for one line, with the next three.
- `_leases`: receiving, renewing and acking for one consumer.
- `_declarations`: queues that subscribe to topics.
- `_outbox`: a worker's events and replies.
"""
