"""The bridge between a node and an MQTT broker on the same host. It is an ordinary client of both.

topics       MQTT topic filters, and their translation into Roamcast filters
message      an MQTT message, and its form as an event
connection   one MQTT 5 connection: paho-mqtt (the extra `mqtt`) under trio
session      the record by which a restarted bridge finds its session
gateways     several bridges to one broker, which take over from each other
loops        keeps messages from circling between brokers that have bridges of their own
statistics   what Mosquitto reports about its queues
pacing       how fast a backlog may enter the broker, and the events that wait for that
outbox       the queue of messages for the node
clocks       the age of a message from another host
ordering     the order of messages with QoS 0 across topics
retained     versions of retained values, by which the brokers converge
presence     which bridges are reachable, and the messages for their states
notices      the messages that tell subscribers about gaps and dropped messages
forwarder    takes events from the node to the broker
bridge       connects to both sides, and survives restarts of either
"""
