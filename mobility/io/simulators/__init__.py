"""The trace formats of traffic and network simulators and emulators, other than ns-2 and BonnMotion's own."""
