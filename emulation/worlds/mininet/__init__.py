"""The world `mininet`: Mininet-WiFi's stations, radios and medium, with our nodes, movement and records.

Like `netns`, except for these parts:

    network.py   has Mininet-WiFi make the stations, in namespaces of this run; reports if it is not installed
    driver.py    the calls into Mininet-WiFi, run by the Python that has it installed
    wmediumd.py  gives wmediumd the stations' positions and the scenario's range
    station.py   a host: the station's namespace, joined to the network, its capture begun
    carrier.py   in the medium's place: moves the stations, captures, knows who is in range
    monitors.py  captures 802.11 frames with their signals, rates and retries
    custom.py    observes a user's own network; links.py computes and checks its radio links
    prompt.py    connects a terminal to Mininet-WiFi's prompt
    loop.py      a real device in a station's place

The frames are carried by wmediumd. Everything else is in emulation/realtime: processes, self-check, faults, fidelity.
"""
