"""The world `mininet`: as `hwsim`, but Mininet-WiFi creates the stations and their radios.

`network` starts the `driver` in the Python that has Mininet-WiFi, and `carrier` makes our medium that of the radios.
If the user's script builds the network (`scripted`), its `survey` gives the `signals` between the radios, and from
those the `links` between the hosts.
"""
