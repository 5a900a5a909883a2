"""Several nodes' bridges to one broker, the *server*. docs/development/mqtt-gateways.md explains the design.

These modules decide, and perform no I/O:

election     which gateway is active, and when a standby relays
records      what the gateways retain at the server about each other
cursors      how far any gateway has forwarded each publisher's log
journal      the server's latest messages, from which another gateway repeats them
runs         the copies and marks by which a gateway's log continues that journal
term         the journal and the runs of the active gateway
numbering    the numbers of the server's messages, by which a receiving bridge keeps their order
relay        the events that a standby passes to the active gateway

These connect them to the server and the node:

active       takes the session, claims it, and writes the journal
standby      follows the active gateway, and relays
"""
