"""What the core runs without. It never imports these packages, but finds their parts by name (`roamcast.installed`).

papers       the papers' mechanisms besides repair, reconciliation and handoff, and their experiments
rivals       other protocols and systems, for comparison
deployment   fleets of devices, the MQTT bridge, and the set-up of radios and services

docs/development/extending.md lists the files through which an extension adds to the core.
"""
