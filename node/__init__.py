"""The node: one host's client and content-based broker. Only `host` and the client APIs perform I/O.

Brokers form a tree over their radio links (tree/). Subscriptions spread over the tree, and events follow them back. A
*roaming client* is a host without a broker, which attaches to one by radio (roaming_node.py).

The papers' three mechanisms are *parts*: the tree's repair (repair/), the reconciliation of subscriptions (reconcile/),
and the clients' handoff (handoff/). Our additions are *layers* (layers/). Both build on core/.

docs/development/design.md gives a reading order, and traces an event and a repair. Citations such as
"jaeger-self-managing-thesis" refer to docs/reference/papers.md.
"""

__version__ = "0.5.0"
