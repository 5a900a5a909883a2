"""Durable subscriptions: every event in its publisher's order, or a gap notice.

docs/development/durable-subscriptions.md has the design.

- At the publisher: log.py and log_server.py. chain_table.py has a chain.py for each subscriber, and states their
  silences in the form of links.py.
- At the subscriber: subscriber.py has a stream.py for each publisher. A stream consists of a cursor.py, a
  reorder_buffer.py, a fetcher.py and a log_end.py. scheduler.py paces the requests of all streams, and saved_parts.py
  keeps their unfinished events across restarts.
- own_filters.py has the versions of a subscriber's filters, which filter_spread.py brings to the publishers.
- participant.py joins both sides in a broker or roaming client, and sends the node's heartbeats. At a new
  contact, those are a greeting.py.
- At every broker: router.py and heartbeat_flood.py relay the messages.
"""
