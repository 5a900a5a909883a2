"""Real devices: the collection of their logs into a run directory, their control (fleet/), and their part
in an emulated run (hardware_in_the_loop/).
"""
