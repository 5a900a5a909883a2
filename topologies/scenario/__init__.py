"""The code that reads scenario files.

`loader` merges a file with its bases and defaults into a `Scenario`. schema/ checks single tables, validation/ refuses
inconsistent combinations, lint/ warns, and inputs/ reads the other files that a scenario names.
"""
