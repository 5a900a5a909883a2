"""Durable subscriptions: every event in its publisher's order, or a gap notice.

docs/development/durable-subscriptions.md has the design.

- At the publisher: log.py, silence.py and log_server.py.
- At the subscriber: subscriber.py has a stream.py with a cursor.py and a log_end.py for each publisher, and
  scheduler.py paces them.
- participant.py joins both sides in a broker or device, and sends the node's heartbeats.
- At every broker: router.py and heartbeat_flood.py relay the messages.
"""
