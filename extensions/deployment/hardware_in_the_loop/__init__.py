"""Hardware in the loop: real devices that are hosts of an emulated run, and that the run controls as a fleet.

world     the run's steps on the devices
link      finds the device's end of the link, and joins radios to one cell
monitor   keeps the lease on a device, and compares the clocks
relay     starts, stops and crashes a device's node when the scenario says so
records   brings a device's records into the run's time
checks    the reasons why a device makes a run invalid
"""
