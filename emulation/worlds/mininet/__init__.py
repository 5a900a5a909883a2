"""The world `mininet`: Mininet-WiFi's stations and wmediumd, with Roamcast's nodes, movement and records.

`network` starts the `driver` in the Python that has Mininet-WiFi. wmediumd carries the frames, so `carrier` only
updates its links (`snr`) and captures the traffic. `custom` observes networks that users build or control.
"""
