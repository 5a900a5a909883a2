"""Other protocols and systems, against which a scenario can be compared.

protocols/               AODV, OLSR, DSDV, DSR, GPSR and ODMRP; each uses only the interface for plug-ins, and
                         is an example to copy
flooding, mpr_flooding   four kinds of flooding
adapters/                MQTT and Zenoh, which run the workload in place of the node
"""
