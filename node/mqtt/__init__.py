"""The bridge between a node and an MQTT broker on the same host. It is an ordinary client of both.

topics       MQTT topic filters, and their translation into Roamcast filters
connection   one MQTT 5 connection: paho-mqtt (the extra `mqtt`) under trio
retained     decides which retained values each side still needs
bridge       forwards in both directions, and survives restarts of either side
"""
