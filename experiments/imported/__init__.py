"""Turns the logs or captures of another system into a run directory (docs/how-to/analyse/import.md).

`tables` and `captures` read the `traffic`, `clocks` puts it on one clock, and `receivers` decides who should have got
each message. `world` writes the records, with the network of a scenario. `scenario` derives one from the files alone.
"""
