"""The management protocol, with which one device that the laptop reaches watches and controls the others.

The protocol is independent of the node, because it must work while nodes are stopped, have incompatible settings, or
run a strategy that loses events. For the same reason, its traffic never appears in the experiment's records.

all of it   protocol
datagrams   transport, endpoint
status      report, collection
commands    command, store, dissemination
"""
