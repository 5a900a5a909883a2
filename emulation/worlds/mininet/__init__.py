"""The world `mininet`: Mininet-WiFi's stations and wmediumd, with Roamcast's nodes, movement and records.

`network` starts the `driver` in the Python that has Mininet-WiFi. wmediumd carries the frames, so `carrier` only moves
the stations, captures their traffic and records the radio links. `custom` observes networks built by users.
"""
